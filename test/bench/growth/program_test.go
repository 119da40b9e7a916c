//go:build linux

package growth

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// programWord makes the test's binary the master's program. The next argument is the socket that sends the orders.
const programWord = "growth-program"

// These orders are not among the works. The first two add Count messages or runs that stay in flight. The third resumes
// one of those messages.
const (
	addMessages = "messages"
	addRuns     = "runs"
	resumeOne   = "resume"
)

// order is what the test sends to the program.
type order struct {
	Name  string
	Count int
}

// reply ends an order. A work also sends one before its first measured unit, and one after its last.
type reply struct {
	// Median is the median time of the units so far.
	Median time.Duration
	Err    string
}

// program carries out orders.
type program struct {
	*profiler.Profiler
	replies *json.Encoder
	// startedRuns counts the runs that have begun to wait.
	startedRuns  atomic.Int64
	steps, waits *flow.Workflow[int, int]
	// stepDone is called in each step of the workflow steps.
	stepDone atomic.Pointer[func()]
}

func runProgram(control string) error {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	ctx := context.Background()
	connected, err := profiler.Connect(ctx)
	if err != nil {
		return err
	}
	conn, err := net.Dial("unix", control)
	if err != nil {
		return err
	}

	p := &program{Profiler: connected, replies: json.NewEncoder(conn)}
	p.defineWorkflows()
	// Both calls end with the process. Resume polls the workflow of the measured deliveries, as in a real program.
	go func() { _ = flow.Run(ctx, p.steps, p.waits) }()
	go func() { _ = p.Workflow("orders").Resume(ctx, ship) }()

	for orders := json.NewDecoder(conn); ; {
		var o order
		if err := orders.Decode(&o); err != nil {
			return err
		}

		var r reply
		if err := p.carryOut(ctx, o); err != nil {
			r.Err = err.Error()
		}
		if err := p.replies.Encode(r); err != nil {
			return err
		}
	}
}

func (p *program) defineWorkflows() {
	p.steps = flow.Define("steps", func(ctx context.Context, count int) (_ int, err error) {
		for i := 0; i < count && err == nil; i++ {
			_, err = flow.Step(ctx, "ship", func(context.Context) (int, error) {
				(*p.stepDone.Load())()
				return 1, nil
			})
		}
		return 0, err
	})

	p.waits = flow.Define("waits", func(ctx context.Context, _ int) (int, error) {
		p.startedRuns.Add(1)
		return flow.Signal[int]("approval").Receive(ctx, flow.Forever)
	})
}

func (p *program) carryOut(ctx context.Context, o order) error {
	switch o.Name {
	case addMessages:
		return inParallel(o.Count, func() error { return p.failOne(ctx) })
	case addRuns:
		return p.addRuns(ctx, o.Count)
	case resumeOne:
		return p.resumeOne(ctx)
	}

	i := slices.IndexFunc(works, func(w work) bool { return w.name == o.Name })
	return p.measure(ctx, works[i])
}

// measure runs a work. Its first unit only warms up.
func (p *program) measure(ctx context.Context, w work) error {
	ctx, stop := context.WithTimeout(ctx, 10*time.Minute)
	defer stop()

	var times []time.Duration
	var last time.Time
	err := w.run(ctx, p, w.units+1, func() {
		if !last.IsZero() {
			times = append(times, time.Since(last))
		}
		last = time.Now()

		if len(times) == 0 || len(times) == w.units {
			_ = p.replies.Encode(reply{Median: median(times)}) // The last reply gets the error too.
		}
		if len(times) == w.units {
			stop()
		}
	})

	if len(times) != w.units {
		return errors.Join(errors.New("the work has not done exactly its units"), err)
	}
	return nil
}

// median sorts times, and returns the one in the middle, or 0 if there is none.
func median(times []time.Duration) time.Duration {
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[len(times)/2]
}

func ship(ctx context.Context) error {
	_, err := profiler.Effect(ctx, "ship", "", func(context.Context, string) (string, error) {
		return "receipt-4711", nil
	})
	return err
}

var errOutage = errors.New("the receiver is down")

// failOne delivers a message that fails after an effect, and so stays in flight.
func (p *program) failOne(ctx context.Context) error {
	err := p.Workflow("backlog").Deliver(ctx, rand.Text(), func(ctx context.Context) error {
		return errors.Join(ship(ctx), errOutage)
	})
	if errors.Is(err, errOutage) {
		return nil
	}
	return err
}

// addRuns starts runs, and returns when each waits for its signal.
func (p *program) addRuns(ctx context.Context, count int) error {
	want := p.startedRuns.Load() + int64(count)
	err := inParallel(count, func() error { return p.waits.Start(ctx, rand.Text(), 0) })
	for err == nil && p.startedRuns.Load() < want {
		time.Sleep(50 * time.Millisecond)
	}
	return err
}

// resumeOne returns when Resume has begun to deliver one of the failed messages.
func (p *program) resumeOne(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	return p.Workflow("backlog").Resume(ctx, func(context.Context) error {
		stop()
		return errOutage
	})
}

// inParallel calls do count times, in 256 goroutines.
func inParallel(count int, do func() error) error {
	var begun atomic.Int64
	var callers sync.WaitGroup
	errs := make([]error, 256)
	for i := range errs {
		callers.Go(func() {
			for errs[i] == nil && begun.Add(1) <= int64(count) {
				errs[i] = do()
			}
		})
	}

	callers.Wait()
	return cmp.Or(errs...)
}
