package runs

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// AwaitSteps returns a channel that is closed once no step is in progress, or the term has ended. Call it after Drain.
//
// It also sends flowapi.TaskDrain to the programs. No step begins during a handover, so a step or a request that waits
// for the end of a run would otherwise wait in vain.
func (e *Engine) AwaitSteps() <-chan struct{} {
	done := make(chan struct{})
	t := e.current()
	if t == nil {
		close(done)
		return done
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	workers := map[*worker]bool{}
	for _, q := range t.queues {
		for _, w := range q.workers {
			workers[w] = true
		}
	}
	for w := range workers {
		w.post(flowapi.Task{Type: flowapi.TaskDrain})
	}

	go func() {
		defer close(done)
		for t.ctx.Err() == nil && t.hasSteps() {
			timing.Sleep(t.ctx, pollEvery)
		}
	}()
	return done
}

// WatchSteps returns a function that reports whether a step that is in progress now has still not completed.
func (e *Engine) WatchSteps() (unfinished func() bool) {
	t := e.current()
	if t == nil {
		return func() bool { return false }
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	var checks []func() bool
	for _, a := range t.attempts {
		for slot, s := range a.steps {
			if !s.began.IsZero() {
				checks = append(checks, func() bool { return a.steps[slot] == s })
			}
		}
	}
	for _, a := range t.lateAttempts {
		for _, s := range a.steps {
			checks = append(checks, func() bool { return !s.began.IsZero() })
		}
	}

	return func() bool {
		t.mu.Lock()
		defer t.mu.Unlock()
		return slices.ContainsFunc(checks, func(isOpen func() bool) bool { return isOpen() })
	}
}

// needsSignal reports whether the attempt runs in a program that sends no fingerprint of its code, as a minimal client
// does. Such a program may learn of a handover only by the stop signal, and then waits for its steps itself.
func (a *attempt) needsSignal() bool { return a.run.rec != nil && a.run.rec.Code == "" }

// hasSteps reports whether a handover has to wait for a step, including one that has outlived its run. It locks mu.
func (t *term) hasSteps() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, attempts := range []map[string]*attempt{t.attempts, t.lateAttempts} {
		for _, a := range attempts {
			for _, s := range a.steps {
				if !s.began.IsZero() && !a.needsSignal() {
					return true
				}
			}
		}
	}
	return false
}
