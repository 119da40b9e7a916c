package systemd

import (
	"context"
	"fmt"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// This file follows the jobs of timers. No other machine repeats a job that is interrupted.

// runsJob reports whether a job in this state is queued to start, runs, or waits for its restart.
func (s state) runsJob() bool { return s.job == "start" || (!s.isInactive() && s.sub != "exited") }

// triesJob is like runsJob, but false between two tries of a job that has Restart=.
func (s state) triesJob() bool { return s.runsJob() && !s.awaitsRestart() }

// checkIdle returns an error if the job of a timer among the members runs.
func (d *Driver) checkIdle(ctx context.Context, members []Member) error {
	states, err := d.readStates(ctx)
	if err != nil {
		return err
	}

	for _, m := range members {
		if isTimerJob(m, members) && states[m.Name].runsJob() {
			return fmt.Errorf("the job %s would be cut off; run this again when it has ended, or end it first: %s",
				m.Name, shell.Plain(shell.Systemctl("stop", m.Name)))
		}
	}
	return nil
}

// noteJobs passes the names of the timers' unfinished jobs to the observer, and reports whether one still runs. A job
// that has ended while the units are being ended by force stays in the list, because it was cut off and has not
// finished.
func (d *Driver) noteJobs(ctx context.Context, states map[string]state) (running bool) {
	var jobs []string
	members := d.stoppableMembers()
	for _, m := range members {
		if !isTimerJob(m, members) || d.isSkipped(m.Name) {
			continue
		}

		runs := states[m.Name].runsJob()
		if runs || (slices.Contains(d.jobs, m.Name) && d.isCuttingOffJobs(ctx)) {
			jobs = append(jobs, m.Name)
		}
		running = running || runs
	}

	if !slices.Equal(jobs, d.jobs) && d.jobsChanged != nil {
		d.jobsChanged(jobs)
	}
	d.jobs = jobs
	return running
}

// isCuttingOffJobs reports whether the units are being ended by force: by a shutdown, or by the keeper, the process
// that kills them. The keeper removes the gate socket before its kill.
func (d *Driver) isCuttingOffJobs(ctx context.Context) bool {
	return !gateIsOpen(d.plan.Slice) ||
		managerProperty[string](context.WithoutCancel(ctx), d.bus, "SystemState") == "stopping"
}

// FinishJobs implements [units.Driver].
func (d *Driver) FinishJobs(ctx context.Context) {
	d.pauseTimers(ctx)

	// Some timers cannot be stopped yet, so systemd is made to skip new starts of the jobs that are not running now.
	members := d.stoppableMembers()
	for _, m := range members {
		if isTimerJob(m, members) && !slices.Contains(d.jobs, m.Name) {
			_ = d.skipJob(m.Name) // after an error, a job that starts now is reported as cut off
		}
	}

	timers := timersAmong(members)
	if len(timers) == 0 {
		return
	}
	for _, m := range timers {
		if !stopsJobToo(m) && !d.isPaused(m) {
			_ = d.queueStop(ctx, m) // Stop tries again, and returns the error
		}
	}

	for ; ctx.Err() == nil; d.awaitEvent(ctx) {
		if states, err := d.readStates(ctx); err != nil || !d.noteJobs(ctx, states) {
			return
		}
	}
}

// stopsJobToo reports whether stopping a timer may also stop its job.
func stopsJobToo(timer Member) bool {
	return slices.ContainsFunc(timer.Triggers, func(job string) bool {
		return slices.Contains(timer.Parts, job) || slices.Contains(timer.PulledBy, job)
	})
}
