package systemd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// This file keeps a timer from catching up on a due time that fell into the term of another master.
//
// A restarted timer computes its next OnCalendar= time from its stamp, the file with the time when it last fired.
// Without a stamp it uses its previous start, even without Persistent= (timer_enter_waiting in systemd's
// src/core/timer.c). A new master deletes the stamp, but nothing makes systemd forget the previous start. So the timer
// may fire, but its job is skipped until the timer waits for a due time of this term.
//
// Leaving the timers active on slaves would not do: AccuracySec= and RandomizedDelaySec= delay one due time
// differently on each machine, so it could fire on both sides of a takeover.

// skipPrefix begins the name of a file whose existence makes systemd skip a job. The job's name follows.
const skipPrefix = "skip-"

// skipFile returns the path of the file that makes systemd skip a job. gate is the path of the socket
// workload.Cgroup.Gate, and the file lies in the same directory.
func skipFile(gate, job string) string { return filepath.Join(filepath.Dir(gate), skipPrefix+job) }

// catchUp is a timer's job that systemd has to skip for now. A timer that has just started may fire for a due time in
// the past, for which another master may already have run the job.
type catchUp struct {
	task
	earlyTimers []string  // earlyTimers has the names of the timers that may fire for an earlier due time.
	pause       *pause    // pause is nil unless the units restart within a term.
	since       time.Time // Due times up to since belong to other terms, or to the pause.
	stopped     bool      // stopped is true once the stop of the job was requested.
}

// skipJob makes systemd skip each start of a job.
func (d *Driver) skipJob(job string) error {
	if err := os.WriteFile(skipFile(CgroupOf(d.plan.Slice).Gate, job), nil, 0o644); err != nil {
		return fmt.Errorf("cannot keep %s from running twice: %w", job, err)
	}
	return nil
}

// skipTask makes systemd skip the starts of a timer's job and of the units that only this job pulls in. It leaves out
// those of the latter that lack the drop-in for being skipped.
func (d *Driver) skipTask(t task) error {
	t.keepSkippable(d.plan.Slice)
	for _, m := range t.units() {
		if err := d.skipJob(m.Name); err != nil {
			return err
		}
	}
	return nil
}

// skipCatchUps keeps the timers among the members from repeating jobs of other masters. A timer that starts may fire
// for a due time in the past, so its job is skipped until [Driver.endCatchUps] finds that this can no longer happen.
// Call it before the members start.
func (d *Driver) skipCatchUps(ctx context.Context, members []Member) error {
	for _, t := range d.plan.tasks {
		timers := t.timersIn(members)
		if len(timers) == 0 {
			continue
		}

		c := &catchUp{task: t, since: time.Now(), pause: d.term.pauses[t.job.Name]}
		for _, timer := range timers {
			if err := d.prepareTimer(ctx, c, timer); err != nil {
				return err
			}
		}

		// A job that was paused for a restart of the units is recorded too, because endCatchUps also ends that pause.
		if (len(c.earlyTimers) == 0 && c.pause == nil) || !c.keepSkippable(d.plan.Slice) {
			continue
		}
		if err := d.skipTask(c.task); err != nil {
			return err
		}
		d.catchUps = append(d.catchUps, c)
	}
	return nil
}

// prepareTimer deletes the file in which systemd stores when a timer last fired, so that the timer does not catch up on
// past due times when it starts. If the timer may do so nevertheless, it is added to c.earlyTimers. An active timer is
// left alone.
func (d *Driver) prepareTimer(ctx context.Context, c *catchUp, timer Member) error {
	s, err := d.bus.schedule(ctx, timer.Name)
	if err != nil || s.active {
		return err
	}

	if c.pause != nil {
		c.pause.noteStopped(timer.Name, c.since)
	}

	hasStamp := timer.Timer.Persistent && !d.bus.deleteStamp(ctx, timer.Name)
	if s.mayCatchUp(hasStamp) {
		c.earlyTimers = append(c.earlyTimers, timer.Name)
	}
	return nil
}

// mayCatchUp reports whether a timer that is about to start may fire for a due time in the past. hasStamp is true if
// the file with the time of its last firing still exists. A timer that fires at each start anyway does not count.
func (s schedule) mayCatchUp(hasStamp bool) bool {
	remembers := hasStamp || !s.isNew
	return len(s.due) > 0 && remembers && !s.firesAtStart
}

// endCatchUps stops skipping the jobs whose timers can no longer fire for an earlier due time.
func (d *Driver) endCatchUps(ctx context.Context) {
	d.catchUps = slices.DeleteFunc(d.catchUps, func(c *catchUp) bool {
		if !d.isCatchUpOver(ctx, c) {
			return false
		}

		d.forgetRefusal(ctx, c.job)
		for _, m := range c.units() { // the job is the last, so that it never runs without its helpers
			err := os.Remove(skipFile(CgroupOf(d.plan.Slice).Gate, m.Name))
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return false
			}
		}
		return d.endPause(ctx, c.task) == nil
	})
}

// isCatchUpOver reports whether systemd may stop skipping a job. The job was skipped because its timers could fire for
// a due time of an earlier term, so no such start may be pending or still to come. If necessary, isCatchUpOver requests
// a stop of the job to get there, and returns false for now.
func (d *Driver) isCatchUpOver(ctx context.Context, c *catchUp) bool {
	schedules, err := d.bus.schedules(ctx, c.earlyTimers)
	if err != nil {
		return false
	}
	// The states are read after the schedules, so that they show the job if a timer has fired meanwhile.
	states, err := d.readStates(ctx)
	if err != nil {
		return false
	}

	if c.mustStopJob(schedules, states) {
		c.stopped = d.bus.callManager(ctx, "StopUnit", c.job.Name, "ignore-dependencies").Err == nil
		return false
	}

	if len(c.helpers) > 0 { // The starts of the helpers outlast that of the job.
		helpers, err := d.bus.states(ctx, c.helpers)
		if err != nil || slices.ContainsFunc(c.helpers, func(m Member) bool { return helpers[m.Name].job != "" }) {
			return false
		}
	}
	return c.isSettled(schedules, states)
}

// willFireForEarlierDue reports whether one of the timers will still fire for a due time up to c.since.
func (c *catchUp) willFireForEarlierDue(schedules map[string]schedule) bool {
	return slices.ContainsFunc(c.earlyTimers, func(timer string) bool {
		return schedules[timer].willFireForDueBy(c.since)
	})
}

// mustStopJob reports whether a job that is being skipped needs a request to stop. There are two reasons for one. The
// request cancels a pending start or restart of the job. And when it completes, the job's timers compute their next
// times anew. Up to systemd 257 they then count from their present start, and so drop a due time in the past without
// waiting for its random delay.
func (c *catchUp) mustStopJob(schedules map[string]schedule, states map[string]state) bool {
	job := states[c.job.Name]
	isAboutToStart := job.job == "start" || job.awaitsRestart()
	return isAboutToStart || (c.willFireForEarlierDue(schedules) && !c.stopped)
}

// isSettled reports whether the job is at rest, and its timers are stopped or wait for a due time of this term.
func (c *catchUp) isSettled(schedules map[string]schedule, states map[string]state) bool {
	isBusy := func(unit string) bool { return !states[unit].isInactive() || states[unit].job != "" }
	mayFire := func(timer string) bool { return !schedules[timer].settled && isBusy(timer) }
	return !c.willFireForEarlierDue(schedules) && !isBusy(c.job.Name) && !slices.ContainsFunc(c.earlyTimers, mayFire)
}

// isSkipped reports whether systemd skips a job for now, because its timer may fire for an earlier due time.
func (d *Driver) isSkipped(job string) bool {
	return slices.ContainsFunc(d.catchUps, func(c *catchUp) bool { return c.job.Name == job })
}

// hasFreshCatchUp reports whether systemd has only just been made to skip a job, so that its timer does not repeat it.
// Such skipping usually ends within milliseconds.
func (d *Driver) hasFreshCatchUp() bool {
	return slices.ContainsFunc(d.catchUps, func(c *catchUp) bool { return time.Since(c.since) < pollInterval })
}

// resetSkips removes the files that make systemd skip jobs, also those that a crashed instance has left. Timers that
// stay active while the other units restart are an exception: their jobs stay skipped. All other timers must be stopped
// before the call.
func (d *Driver) resetSkips() {
	var kept []string
	for _, t := range d.pausedTasks() {
		_ = d.skipTask(t) // after an error, the closed gate still keeps the job itself from starting
		kept = append(kept, Names(t.units())...)
	}

	files, _ := filepath.Glob(skipFile(CgroupOf(d.plan.Slice).Gate, "*")) // fails only for a wrong pattern
	for _, file := range files {
		if !slices.Contains(kept, strings.TrimPrefix(filepath.Base(file), skipPrefix)) {
			_ = os.Remove(file) // the instance has created it, and so may remove it
		}
	}
	d.catchUps = nil
}
