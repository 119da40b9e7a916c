package flow

import (
	"context"
	"maps"
	"slices"
	"time"
)

// replayWait is how long a new step waits until parallel parts of its workflow have reached the steps of earlier
// attempts. If they do not, the code has changed.
const replayWait = 5 * time.Second

// reach records that the function has called a step. The caller holds mu.
//
// An error that comes back at once can end a group before it has reached its completed steps. So they are no longer
// awaited once the function itself has got past the group to the step that began last, such as a refund.
func (a *attempt) reach(slot string, parallel bool) {
	delete(a.task.Steps, slot)
	all := len(a.task.Steps) == 0
	if slot == a.task.Begun {
		a.task.Begun = ""
		all = all || !parallel && a.groupErred()
	}
	if all && !isClosed(a.replayed) {
		close(a.replayed)
	}
	if isClosed(a.replayed) && a.task.Begun == "" && !isClosed(a.caughtUp) {
		close(a.caughtUp)
	}
}

// groupErred reports whether a parallel goroutine has met a permanent error.
func (a *attempt) groupErred() bool { return a.partFailed.Load() || a.skipped.Load() }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// awaitReplay returns an error if the function wants to run a new step, and leaves out one that has completed. That
// step may have been renamed, and would take effect twice. A parallel step also waits for a refund that has begun,
// because its group may have skipped it before that refund, and is then about to do so again.
func (a *attempt) awaitReplay(ctx context.Context, slot string, parallel bool) error {
	reached := a.replayed
	if parallel {
		reached = a.caughtUp
	}
	if isClosed(reached) { // the usual case needs no timer
		return nil
	}
	for cancelled, late := ctx.Done(), time.After(replayWait); ; {
		select {
		case <-reached:
			return nil
		case <-a.drain.Done():
			return a.suspend()
		case <-cancelled:
			if err := a.dropped(ctx); err != nil {
				return err
			}
			if cancelled = nil; a.stoppedEarly() {
				return a.suspend()
			}
		case <-late:
			return a.refuseChange(slot, reached)
		}
	}
}

// refuseChange gives the run up, unless the wait for the replay has ended meanwhile.
func (a *attempt) refuseChange(slot string, reached <-chan struct{}) error {
	a.mu.Lock()
	missing, did := a.task.Begun, "begun after an error"
	if len(a.task.Steps) > 0 {
		missing, did = slices.Min(slices.Collect(maps.Keys(a.task.Steps))), "completed"
	}
	over := a.suspended || isClosed(reached)
	a.mu.Unlock()
	if over {
		return a.stopped()
	}
	advice := "finish the run with the earlier code"
	if a.groupErred() {
		advice += "; if the code is the same, a parallel part has stopped early after an error, " +
			"so let it call all its steps"
	}
	return a.giveUp("the code has changed: it calls the step %s, but not %s, which this run has %s; %s",
		slot, missing, did, advice)
}
