package work

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
)

// The context of work ends with the guard, whether or not the election's
// goroutine says so; work that goes on all the same is told of.
func TestFunctionWatch(t *testing.T) {
	for _, tt := range []struct {
		name    string
		guard   time.Duration          // from now
		signal  func(r *workCall)      // what the election says
		returns bool                   // at the end of its context
		cause   error                  // of that end
		expired bool                   // nobody had said so
		abort   bool                   // the process has to end
		set     func(*config.Settings) // may be nil
	}{
		{"the guard runs out", 20 * time.Millisecond, nil, true, cache.ErrNotMaster, true, false, nil},
		{"the guard ran out before", -time.Second, nil, true, cache.ErrNotMaster, true, false, nil},
		{"the guard runs out and the work goes on", 20 * time.Millisecond, nil, false, cache.ErrNotMaster, true,
			true, nil},
		{"lost", time.Hour, func(r *workCall) { r.ends <- false }, true, cache.ErrNotMaster, false, false, nil},
		{"lost and the work goes on", time.Hour, func(r *workCall) { r.ends <- false }, false,
			cache.ErrNotMaster, false, true, nil},
		{"planned", time.Hour, func(r *workCall) { r.ends <- true }, true, errHandedOver, false, false, nil},
		{"planned and the work goes on", time.Hour, func(r *workCall) { r.ends <- true }, false, errHandedOver,
			false, true,
			func(s *config.Settings) { s.Workload.StopTimeout = 20 * time.Millisecond }},
		{"planned, and lost meanwhile", time.Hour, func(r *workCall) { r.ends <- true; r.ends <- false }, false,
			nil, false, true, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s, err := config.Load(config.Source{
				Hostname: "test",
				Environ:  []string{"HOME=/"},
				Sets:     []string{"failover.workload.fence.timeout=20"},
			})
			if err != nil {
				t.Fatal(err)
			}
			if tt.set != nil {
				tt.set(s)
			}
			aborted := make(chan string, 1)
			ctx, cancel := context.WithCancelCause(t.Context())
			r := &workCall{cancel: cancel, drain: cancel, ends: make(chan bool, 2), done: make(chan struct{})}
			cfg := alone(s)
			cfg.Abort = func(why string) { aborted <- why; close(r.done) }
			reported := ""
			cfg.TimedOut = func(how string, after time.Duration) { reported = how + " after " + after.String() }
			w := newFunction(cfg, nil, nil)
			w.Guard(election.Guard{Epoch: 1, Until: now() + tt.guard})
			if tt.returns {
				go func() { <-ctx.Done(); close(r.done) }()
			}
			if tt.signal != nil {
				tt.signal(r)
			}
			w.watch(r)
			if cause := context.Cause(ctx); tt.cause != nil && !errors.Is(cause, tt.cause) {
				t.Errorf("the context ended with %v, want %v", cause, tt.cause)
			}
			want := ""
			if tt.set != nil { // only that case reaches the stop timeout
				want = "killed after 20ms"
			}
			if reported != want {
				t.Errorf("reported %q, want %q", reported, want)
			}
			if r.expired != tt.expired || (len(aborted) > 0) != tt.abort {
				t.Errorf("expired %v, aborted %v; want %v, %v", r.expired, len(aborted) > 0, tt.expired, tt.abort)
			}
		})
	}
}

// What fails once the guard has run out was interrupted, though nobody has noticed
// yet: the context of a fenced producer ends by its own clock.
func TestFunctionInterrupted(t *testing.T) {
	s, err := config.Load(config.Source{Hostname: "test", Environ: []string{"HOME=/"}})
	if err != nil {
		t.Fatal(err)
	}
	r := &workCall{cancel: func(error) {}, ends: make(chan bool, 2), done: make(chan struct{})}
	close(r.done)
	w := newFunction(alone(s), nil, nil)
	end := time.Now().Add(-time.Second)
	w.cfg.Ending.Begin() // the manager was first
	w.Guard(election.Guard{Epoch: 1, Until: now() - time.Second})
	w.watch(r)
	if !w.cfg.Ending.Contains(end.Add(100*time.Millisecond)) || w.cfg.Ending.Contains(end.Add(-100*time.Millisecond)) {
		t.Errorf("interrupted since %v, want %v", w.cfg.Ending.since, end)
	}
}

// A guard that is renewed keeps the work going.
func TestFunctionRenewed(t *testing.T) {
	s, err := config.Load(config.Source{Hostname: "test", Environ: []string{"HOME=/"}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	r := &workCall{cancel: cancel, ends: make(chan bool, 2), done: make(chan struct{})}
	w := newFunction(alone(s), nil, nil)
	first := now() + 20*time.Millisecond
	w.Guard(election.Guard{Epoch: 1, Until: first})
	watched := make(chan struct{})
	go func() { defer close(watched); w.watch(r) }()
	w.Guard(election.Guard{Epoch: 1, Until: first + time.Hour})
	timer := time.NewTimer(first - now() + 20*time.Millisecond) // past the first deadline
	defer timer.Stop()
	select {
	case <-ctx.Done():
		t.Errorf("ended: %v", context.Cause(ctx))
	case <-timer.C:
	}
	close(r.done)
	<-watched
}
