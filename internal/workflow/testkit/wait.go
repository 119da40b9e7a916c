package testkit

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

const (
	// PollEvery is the pause between two looks at an engine whose runs are busy.
	PollEvery = 200 * time.Microsecond
	// A Wait with a shorter deadline than minSkippingWait only checks the state of a run, so it skips no time.
	minSkippingWait = 950 * time.Millisecond
	// forever is longer than any sleep.
	forever = 200 * 365 * 24 * time.Hour
	// A Wait continues the previous one for its run if that has timed out less than maxGap ago. A client on a socket
	// waits in many short requests.
	maxGap = time.Second
)

// These limits of one wait let an endless loop fail its test. A skip between two attempts costs a replay of the whole
// journal, and a skip within an attempt does not.
const (
	maxSkips        = 2000
	maxSkipsInPlace = 10_000
)

// endlessError says that a run would never end.
type endlessError struct{ error }

// wait is the progress of a test that waits for a run.
type wait struct {
	run flowapi.Run
	// moved is when a run could last go on, and timedOut when the last call of Engine.Wait has reached its deadline.
	moved, timedOut time.Time
	skips           int
	// skipsInPlace is guarded by waits.mu.
	skipsInPlace int
}

// waits has the waits that skip time.
type waits struct {
	// mu guards the maps.
	mu     sync.Mutex
	active map[*wait]bool
	// timedOut has the waits that may be continued, by workflow and id.
	timedOut map[[2]string]*wait
}

// begin returns the wait for a run, which may be one that has just timed out.
func (all *waits) begin(r flowapi.Run) *wait {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.active == nil {
		all.active = map[*wait]bool{}
		all.timedOut = map[[2]string]*wait{}
	}

	name := [2]string{r.Workflow, r.ID}
	w := all.timedOut[name]
	delete(all.timedOut, name)
	if w == nil || time.Since(w.timedOut) > maxGap {
		w = &wait{run: r, moved: time.Now()}
	}

	all.active[w] = true
	return w
}

// end records that the call with ctx returns.
func (all *waits) end(ctx context.Context, w *wait) {
	all.mu.Lock()
	defer all.mu.Unlock()

	delete(all.active, w)
	if ctx.Err() != nil {
		w.timedOut = time.Now()
		all.timedOut[[2]string{w.run.Workflow, w.run.ID}] = w
	}
}

// exceedsLimit returns an error if the wait has skipped time too often.
func (all *waits) exceedsLimit(w *wait) error {
	all.mu.Lock()
	defer all.mu.Unlock()
	if w.skips <= maxSkips && w.skipsInPlace <= maxSkipsInPlace {
		return nil
	}

	return endlessError{fmt.Errorf("it has not ended after %d sleeps; "+
		"test an endless one by advancing the time of an Instance", w.skips+w.skipsInPlace)}
}

// Wait skips time until the run has ended.
func (e *Engine) Wait(ctx context.Context, r flowapi.Run) (flowapi.Outcome, error) {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < minSkippingWait {
		return e.loneMaster.Wait(ctx, r)
	}

	w := e.waits.begin(r)
	defer e.waits.end(ctx, w)

	for ; ctx.Err() == nil; time.Sleep(PollEvery) {
		// The run can end at any moment until all runs are at rest, and no time must be skipped after its end.
		_, busy, stuck := e.Skip(0)
		if !e.Unfinished(r) {
			return e.loneMaster.Wait(ctx, r)
		}
		if err := e.waits.exceedsLimit(w); err != nil {
			return flowapi.Outcome{}, err
		}

		if stuck == nil {
			w.moved = time.Now()
		} else if time.Since(w.moved) >= e.cfg.DeadlockTimeout {
			return flowapi.Outcome{}, endlessError{fmt.Errorf("no run can go on: %w", stuck)}
		}

		if !busy && stuck == nil {
			_, _, _ = e.Skip(forever) // If this fails, the next round receives the error.
			w.skips++
		}
	}
	return flowapi.Outcome{State: flowapi.Running}, nil
}

// skipInPlace ends the reported sleep of a long loop without a new attempt, if a test waits for a run. It reports
// whether it has done that. Config.Replay asks for new attempts.
func (e *Engine) skipInPlace(r flowapi.Report) bool {
	e.waits.mu.Lock()
	defer e.waits.mu.Unlock()

	for w := range e.waits.active {
		if !e.cfg.Replay && e.Unfinished(w.run) && e.SkipSleep(r.Attempt, r.Step) {
			w.skipsInPlace++
			return true
		}
	}
	return false
}
