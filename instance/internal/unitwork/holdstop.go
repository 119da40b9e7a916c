package unitwork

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
func (u *Work) HoldStop() {
	r := u.activeRun()
	if r == nil || !r.hasJobToAwait() || !u.DelayStop() {
		go u.cfg.Tell(election.JobsEnded{})
		return
	}

	u.command.Post(func() {
		u.endHold()

		ctx, cancel := context.WithCancel(r.untilUnitsStop)
		done := make(chan struct{})
		var isWithdrawn atomic.Bool
		u.stopHolding = func() {
			isWithdrawn.Store(true)
			cancel()
			<-done
		}

		go func() {
			r.awaitJobs(ctx)
			close(done)
			if !isWithdrawn.Load() {
				u.cfg.Tell(election.JobsEnded{Waited: true})
			}
		}()
	})
}

// CallOffStop undoes HoldStop, and reports whether that had found a job. Jobs may deliver again, and the next handover
// has the whole job timeout. CallOffStop does nothing without units.
func (u *Work) CallOffStop() (hadAwaitedJobs bool) {
	if u.command == nil {
		return false
	}

	u.command.Post(func() {
		u.endHold()
		if r := u.activeRun(); r != nil {
			r.jobTimeUsed.Store(0)
			r.hasLoggedJobs.Store(false)
		}
	})
	return u.jobs.stopRequestedAt.Swap(nil) != nil
}

// endHold ends the wait of HoldStop, if there is one.
func (u *Work) endHold() {
	if u.stopHolding != nil {
		u.stopHolding()
		u.stopHolding = nil
	}
}

// activeRun returns the present run of the units, or nil.
func (u *Work) activeRun() *unitRun {
	r, _ := u.command.ActiveProcess().(*unitRun)
	return r
}

// hasJobToAwait reports whether a job runs for which a planned stop would still wait.
func (r *unitRun) hasJobToAwait() bool {
	running, _ := r.jobs.read()
	hasTime := time.Duration(r.jobTimeUsed.Load()) < r.cfg.Settings.JobLimit()
	return len(running) > 0 && hasTime && r.untilUnitsStop.Err() == nil
}
