package work

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
)

// A switchover, a failback or a drain waits for the jobs of timers before the election orders the stop, so that it can
// still be called off. HoldStop and CallOffStop change Jobs.stopRequestedAt on the election's goroutine, as that order
// does, so the three cannot overtake each other.

// HoldStop answers [election.EventAwaitJobs] in the background, once the jobs have ended or used up their time.
func (w *Command) HoldStop() {
	u := w.activeUnits()
	if u == nil || !u.hasJobToAwait() || !w.cfg.Jobs.DelayStop() {
		go w.cfg.Tell(election.JobsEnded{})
		return
	}

	w.Post(func() {
		w.endHold()

		ctx, cancel := context.WithCancel(u.untilUnitsStop)
		done := make(chan struct{})
		var isWithdrawn atomic.Bool
		w.stopHolding = func() {
			isWithdrawn.Store(true)
			cancel()
			<-done
		}

		go func() {
			u.awaitJobs(ctx)
			close(done)
			if !isWithdrawn.Load() {
				w.cfg.Tell(election.JobsEnded{Waited: true})
			}
		}()
	})
}

// CallOffStop undoes HoldStop, and reports whether that had found a job. Jobs may deliver again, and the next handover
// has the whole job timeout. CallOffStop does nothing on a nil Command.
func (w *Command) CallOffStop() (hadAwaitedJobs bool) {
	if w == nil || w.units == nil {
		return false
	}

	w.Post(func() {
		w.endHold()
		if u := w.activeUnits(); u != nil {
			u.jobTimeUsed.Store(0)
			u.hasLoggedJobs.Store(false)
		}
	})
	return w.cfg.Jobs.stopRequestedAt.Swap(nil) != nil
}

// endHold ends the wait of HoldStop, if there is one.
func (w *Command) endHold() {
	if w.stopHolding != nil {
		w.stopHolding()
		w.stopHolding = nil
	}
}

// activeUnits returns the present run of the units, or nil.
func (w *Command) activeUnits() (u *unitRun) {
	if r := w.activeRun.Load(); r != nil {
		u, _ = r.process.(*unitRun)
	}
	return u
}

// hasJobToAwait reports whether a job runs for which a planned stop would still wait.
func (r *unitRun) hasJobToAwait() bool {
	running, _ := r.cfg.Jobs.read()
	hasTime := time.Duration(r.jobTimeUsed.Load()) < r.cfg.Settings.JobLimit()
	return len(running) > 0 && hasTime && r.untilUnitsStop.Err() == nil
}
