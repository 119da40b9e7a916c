package unitwork

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// A planned stop of systemd units has three phases. It waits for the jobs of timers, while the service works on. It
// then lets no further step or delivery begin, and waits for those in progress. At last it stops the units. The timers
// run until that last phase, so a job that has started during the second one is awaited too.

// BeginStop implements [work.Units].
func (u *Work) BeginStop(planned bool) {
	u.endHold()
	u.EndTerm()

	// Without a hurry, unitRun.Stop would take a stop budget that reaches the stop timeout for a planned stop, and wait
	// for the jobs of timers.
	if r := u.activeRun(); r != nil && !planned {
		r.hurry()
	}
}

// AwaitJobs carries out the first phase of a planned stop. It implements [work.Units].
func (u *Work) AwaitJobs(done func()) (waits bool) {
	r := u.activeRun()
	if r == nil || !u.jobs.delaysStop() {
		return false
	}

	u.awaitsJobs.Store(true) // The status must not show the service as stopping until the goroutine runs.
	go func() {
		r.awaitJobs(r.untilUnitsStop)
		done()
	}()
	return true
}

// stopUnitsAfterJobs waits for the request to stop the units, and then for the jobs that are still running.
func (r *unitRun) stopUnitsAfterJobs() {
	<-r.untilStopRequest.Done()
	r.awaitJobs(r.untilUnitsStop)
	r.beginUnitsStop()
}

// awaitJobs returns when no job of a systemd timer runs. All its calls together take at most the job timeout. Meanwhile
// all units, including the timers, keep running and are monitored. If the service is down or broken, awaitJobs gives
// up early, so that a job does not prolong the outage.
func (r *unitRun) awaitJobs(ctx context.Context) {
	defer r.awaitsJobs.Store(false)

	began := time.Now()
	limit := r.cfg.Settings.JobLimit()
	ctx, cancel := context.WithTimeout(ctx, limit-time.Duration(r.jobTimeUsed.Load()))
	defer cancel()
	defer func() { r.jobTimeUsed.Add(int64(time.Since(began))) }()

	worked := began
	async.Poll(ctx, 20*time.Millisecond, func() bool {
		if s := r.state.Load(); s != nil && (s.State == units.Running || s.State == units.DownForJob) {
			worked = time.Now()
		}

		jobs, _ := r.jobs.read()
		if len(jobs) == 0 {
			return true
		}

		staysDown := time.Since(worked) > r.cfg.Settings.Down() // A quick restart by systemd must not interrupt a job.
		if staysDown || r.isBroken() {
			r.jobTimeUsed.Store(int64(limit)) // A later call must not wait for the service again.
			return true
		}

		if ctx.Err() == nil {
			r.awaitsJobs.Store(true)
			if !r.hasLoggedJobs.Swap(true) {
				r.cfg.Log.Info().Strs("jobs", jobs).Msg("The units work on until the jobs of their timers have ended")
			}
		}
		return false
	})
}

// isBroken reports whether the service is of no use to its clients, even if its units are active.
func (u *Work) isBroken() bool { return u.crashLoop.Load() || u.cfg.IsUnusable() }

// AwaitedJobs returns the jobs of timers for which a planned stop waits.
func (u *Work) AwaitedJobs() (jobs []string) {
	if u.awaitsJobs.Load() {
		jobs, _ = u.jobs.read()
	}
	return jobs
}
