//go:build linux

package workflows

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"time"
)

// load is one turn of a contestant. Each caller does at least one run. Without callers our master idles.
type load struct {
	Callers, Steps int
	For            time.Duration
	Profile        string // file for a CPU profile of our master
	Sleepers       int    // if set, the callers only start this many runs that sleep
	StepFile       string // the input of one more such run; see sleeps
}

// result is what a turn has measured.
type result struct {
	Rate     float64       // runs a second
	P50, P99 time.Duration // from the start of a run to its result
	Runs     int
	CPU      time.Duration // that our master has used
	Allocs   uint64        // that it has made
	Err      string
}

// runFunc starts a run with the given number of steps, and returns its result.
type runFunc func(ctx context.Context, id string, steps int) (int, error)

// count is the body of both workflows. Each step adds one to the result of the step before it.
func count(steps int, step func(name string, fn func(context.Context) (int, error)) (int, error)) (n int, err error) {
	for i := 0; i < steps && err == nil; i++ {
		name := []string{"charge", "ship", "mail"}[i%3]
		n, err = step(name, func(context.Context) (int, error) { return n + 1, nil })
	}
	return n, err
}

// apply does runs until the time is over. A wrong result is an error.
func (l load) apply(run runFunc) result {
	ctx, fail := context.WithCancelCause(context.Background())
	defer fail(nil)
	ctx, cancel := context.WithTimeout(ctx, l.For+5*time.Minute)
	defer cancel()
	times := make([][]time.Duration, l.Callers)
	began := time.Now()
	var callers sync.WaitGroup
	for i := range times {
		callers.Go(func() {
			for more := true; more && ctx.Err() == nil; more = time.Since(began) < l.For {
				started := time.Now()
				if n, err := run(ctx, rand.Text(), l.Steps); err != nil {
					fail(err)
				} else if n != l.Steps {
					fail(fmt.Errorf("a run of %d steps has returned %d", l.Steps, n))
				}
				times[i] = append(times[i], time.Since(started))
			}
		})
	}
	callers.Wait()
	took := time.Since(began)
	if err := context.Cause(ctx); err != nil {
		return result{Err: err.Error()}
	}
	all := slices.Concat(times...)
	slices.Sort(all)
	n := len(all)
	return result{Runs: n, Rate: float64(n) / took.Seconds(), P50: all[n/2], P99: all[n*99/100]}
}
