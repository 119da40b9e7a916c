// Package turn is what the timed Go programs share. A program reads lines on its standard input, and answers each:
//
//	WORK CALLERS SIZE NANOSECONDS PREFIX   ready
//	go                                     done OPERATIONS NANOSECONDS P99 COMMAND-MEMORY
//
// The first line prepares a turn, and the second plays it. Any other answer is an error. The programs in the other
// languages answer in the same way.
package turn

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Load describes a turn.
type Load struct {
	Work    string
	Callers int
	// Size has a unit that depends on the work, such as effects or bytes.
	Size int
	// For is the time after which no further operation begins. Each caller does at least one.
	For time.Duration
	// Prefix begins the ids of this turn, and of no other.
	Prefix string
}

// Result is what a program has measured in a turn.
type Result struct {
	Operations int
	Took, P99  time.Duration
	// CommandMemory is by how many bytes the largest command of the turn has exceeded the memory of the program.
	CommandMemory int64
}

// Work prepares a turn, and returns the function that plays it. Only that function is measured.
type Work func(Load) (play func() (Result, error), err error)

// Serve answers the lines on standard input, until that fails.
func Serve(works map[string]Work) error {
	for {
		var l Load
		if _, err := fmt.Scanln(&l.Work, &l.Callers, &l.Size, &l.For, &l.Prefix); err != nil {
			return err
		}
		if err := answer(works[l.Work], l); err != nil {
			fmt.Printf("%q\n", err.Error())
		}
	}
}

func answer(work Work, l Load) error {
	if work == nil {
		return fmt.Errorf("the work %s is unknown", l.Work)
	}
	play, err := work(l)
	if err != nil {
		return err
	}

	fmt.Println("ready")
	if _, err := fmt.Scanln(new(string)); err != nil {
		return err
	}

	commandMemory.Store(0)
	r, err := play()
	if err == nil {
		fmt.Println("done", r.Operations, int64(r.Took), int64(r.P99), commandMemory.Load())
	}
	return err
}

// Repeat lets each caller repeat an operation, with a new id each time.
func (l Load) Repeat(operation func(id string) error) (Result, error) {
	times := make([][]time.Duration, l.Callers)
	began := time.Now()
	err := Parallel(l.Callers, l.Callers, func(caller int) error {
		prefix := fmt.Sprint(l.Prefix, "-", caller, "-")
		for n, last := 0, time.Now(); n == 0 || last.Sub(began) < l.For; n++ {
			if err := operation(prefix + strconv.Itoa(n)); err != nil {
				return err
			}

			now := time.Now()
			times[caller] = append(times[caller], now.Sub(last))
			last = now
		}
		return nil
	})
	took := time.Since(began)
	if err != nil {
		return Result{}, err
	}

	all := slices.Concat(times...)
	slices.Sort(all)
	return Result{Operations: len(all), Took: took, P99: all[len(all)*99/100]}, nil
}

// Repeated returns the work of an operation that needs no preparation.
func Repeated(operation func(id string, size int) error) Work {
	return func(l Load) (func() (Result, error), error) {
		return func() (Result, error) {
			return l.Repeat(func(id string) error { return operation(id, l.Size) })
		}, nil
	}
}

// WithText returns the work of an operation that needs a random text of the load's size.
func WithText(operation func(id, text string) error) Work {
	return func(l Load) (func() (Result, error), error) {
		text := Text(l.Size)
		return Repeated(func(id string, _ int) error { return operation(id, text) })(l)
	}
}

// Text returns random letters and digits.
func Text(size int) string {
	var text strings.Builder
	for text.Len() < size {
		text.WriteString(rand.Text())
	}
	return text.String()[:size]
}

// Parallel calls do with each number below count, in limit goroutines.
func Parallel(count, limit int, do func(n int) error) error {
	var next atomic.Int64
	var all sync.WaitGroup
	errs := make([]error, limit)
	for i := range errs {
		all.Go(func() {
			for errs[i] == nil {
				n := int(next.Add(1)) - 1
				if n >= count {
					return
				}
				errs[i] = do(n)
			}
		})
	}

	all.Wait()
	return cmp.Or(errs...)
}

// Want returns err, or an error if the work has a wrong outcome.
func Want[T comparable](what string, got, want T, err error) error {
	if err == nil && got != want {
		return fmt.Errorf("%s = %.80v, want %.80v", what, fmt.Sprint(got), fmt.Sprint(want))
	}
	return err
}
