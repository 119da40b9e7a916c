package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
)

// This file finds the due times that a change of master has skipped.

// gap is the time during a change of master for which the timers of a job were active on no machine. It begins when the
// service last worked on the former master (term.lastWorked), and ends when the timers start here.
type gap struct {
	end      time.Time
	searched bool // searched is true once due is known.
	// due is the first due time in the gap. It is zero if there is none, or if the job has run since.
	due time.Time
}

// noteGaps records that the timers have started, which ends the time for which they were active on no machine. It
// leaves out the jobs that are only paused for a restart of the units.
func (d *Driver) noteGaps() {
	for _, t := range d.plan.tasks {
		if d.term.pauses[t.job.Name] == nil {
			d.term.gaps[t.job.Name] = &gap{end: time.Now(), searched: d.term.lastWorked.IsZero()}
		}
	}
}

// noteRun follows the runs of a timer's job, so that a later master can tell whether a due time was skipped. It records
// when a run began once that run has ended by itself. A run that ends after the gate socket was removed has been cut
// off, and is not recorded. s is the job's new state, and c.last its previous one.
func (d *Driver) noteRun(unit string, c *unitHistory, s state) {
	if d.runs == nil || d.term.gaps[unit] == nil || d.isSkipped(unit) {
		return
	}

	if c.last.isInactive() && !s.isInactive() {
		c.began = time.Now()
	}

	// A target stays active after its work, so it is recorded as soon as it starts.
	isOver := !s.runsJob() || hasType(unit, ".target")
	if isOver && !c.began.IsZero() && gateIsOpen(d.plan.Slice) {
		d.runs.RecordRun(unit, c.began)
		c.began = time.Time{}
	}
}

// dueInGap returns a time at which a job fell due while its timers were active on no machine. It returns zero if there
// is none, or if the job has run since on any machine.
func (d *Driver) dueInGap(ctx context.Context, t task) time.Time {
	g := d.term.gaps[t.job.Name]
	if g == nil || (g.searched && g.due.IsZero()) {
		return time.Time{}
	}

	run, err := d.bus.lastRun(ctx, t.job.Name)
	if err != nil {
		return g.due
	}

	last := run.began
	if d.runs != nil && d.runs.LastRun(t.job.Name).After(last) {
		last = d.runs.LastRun(t.job.Name)
	}

	// The search runs systemd-analyze, so it is repeated only if the job has run since the due time that was found.
	if !g.searched || last.After(g.due) {
		g.searched = true
		g.due = d.firstDue(ctx, t, last, g.end)
	}
	return g.due
}

// firstDue returns the first due time of a job that a change of master may have skipped, or zero if there is none up to
// end. It looks only after the job's last run. A timer may fire late, so a due time counts even if it lies up to that
// delay before the service last worked on the former master.
func (d *Driver) firstDue(ctx context.Context, t task, lastRun, end time.Time) (first time.Time) {
	for _, timer := range t.timers {
		after := d.term.lastWorked.Add(-timer.Timer.MaxDelay)
		if after.Before(lastRun) {
			after = lastRun
		}

		// Without systemd-analyze there is no advice. That is better than a guess at each change of master.
		times, _ := dueAfter(ctx, timer.Timer.Calendar, after, filepath.Dir(CgroupOf(d.plan.Slice).Gate))
		for _, due := range times {
			if !due.After(end) && (first.IsZero() || due.Before(first)) {
				first = due
			}
		}
	}
	return first
}

// analyzeTimeout limits the run time of systemd-analyze, during which the units are not followed.
const analyzeTimeout = 5 * time.Second

// dueAfter returns the next time of each value of OnCalendar= that has one. systemd computes them, so that this program
// needs no second implementation of its calendar. The output passes through a file in dir, because an instance starts
// programs through package workload, which does not return their output.
func dueAfter(ctx context.Context, specs []string, after time.Time, dir string) ([]time.Time, error) {
	if len(specs) == 0 {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, analyzeTimeout)
	defer cancel()

	file, err := os.CreateTemp(dir, "calendar")
	if err != nil {
		return nil, err
	}
	defer func() { _ = errors.Join(file.Close(), os.Remove(file.Name())) }()

	command := []string{
		"/bin/sh", "-c", `exec systemd-analyze calendar "$@" >"$0"`, file.Name(),
		fmt.Sprintf("--base-time=@%d.%06d", after.Unix(), after.Nanosecond()/1000), "--",
	}
	if err := workload.Once(ctx, append(command, specs...), []string{"PATH=/usr/bin:/bin", "LC_ALL=C"}); err != nil {
		return nil, fmt.Errorf("cannot run systemd-analyze: %w", err)
	}

	out, _, err := smallfile.Read(file.Name())
	return timesInUTC(string(out)), err
}

// timeInUTC matches the line "Next elapse:" of systemd-analyze or, in another time zone, the line "(in UTC):" below it.
var timeInUTC = regexp.MustCompile(`(?m)(?:elapse|\(in UTC\)): \w+ (\d{4}-\d\d-\d\d \d\d:\d\d:\d\d) UTC$`)

func timesInUTC(out string) (times []time.Time) {
	for _, m := range timeInUTC.FindAllStringSubmatch(out, -1) {
		if t, err := time.Parse(time.DateTime, m[1]); err == nil {
			times = append(times, t)
		}
	}
	return times
}
