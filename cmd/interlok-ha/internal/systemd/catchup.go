package systemd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// This file keeps a timer from catching up on a due time that another master has had.
//
// A restarted timer computes its next OnCalendar= time from its previous start, or from its last job, even without
// Persistent= (timer_enter_waiting in systemd's src/core/timer.c). Only root can make systemd forget those times. So
// the timer may fire, but its job is skipped until the timer waits for a due time of this term.
//
// Leaving the timers active on slaves would not do: AccuracySec= and RandomizedDelaySec= delay one due time
// differently on each machine, so it could fire on both sides of a takeover.

// skipPrefix begins the name of the file beside the gate that makes systemd skip a job. The job's name follows.
const skipPrefix = "skip-"

func skipFile(gate, job string) string { return filepath.Join(filepath.Dir(gate), skipPrefix+job) }

// catchUp is a job that is skipped, because one of its timers may fire for an earlier due time.
type catchUp struct {
	task
	timers  []string
	since   time.Time // due times up to this one belong to other terms
	stopped bool      // whether the job has had a stop order
}

// schedule is what systemd has computed for a timer. Its times are microseconds of the real-time clock, or 0.
type schedule struct {
	due       []uint64 // for each OnCalendar=, before any delay; one that has no further time keeps its last
	next      uint64   // the earliest of those that are valid, with its random delay; infinite if there is none
	maxDelay  uint64   // RandomizedDelaySec=
	lastFired uint64
	isNew     bool // whether systemd has no earlier time from which it could catch up
	atStart   bool // whether OnActiveSec= fires it at each start; that job also settles any earlier due time
	settled   bool // whether the timer is active, and not waiting for the end of its job
}

func (b *Bus) schedule(ctx context.Context, timer string) (schedule, error) {
	p, err := b.properties(ctx, timer)
	s := schedule{
		next:      get[uint64](p, "NextElapseUSecRealtime"),
		maxDelay:  get[uint64](p, "RandomizedDelayUSec"),
		lastFired: get[uint64](p, "LastTriggerUSec"),
		isNew:     get[uint64](p, "InactiveExitTimestamp") == 0 && !get[bool](p, "DeferReactivation"),
		settled:   slices.Contains([]string{"waiting", "elapsed"}, get[string](p, "SubState")),
	}
	type calendar struct {
		Base, Spec string
		Due        uint64
	}
	for _, c := range get[[]calendar](p, "TimersCalendar") {
		s.due = append(s.due, c.Due)
	}
	type delay struct {
		Base       string
		Value, Due uint64
	}
	s.atStart = slices.ContainsFunc(get[[]delay](p, "TimersMonotonic"), func(d delay) bool {
		return d.Base == "OnActiveUSec" && d.Value <= uint64(time.Millisecond.Microseconds())
	})
	return s, err
}

// owes reports whether the timer will still fire for a due time that is not after t.
func (s schedule) owes(t time.Time) bool {
	if s.next == 0 || s.next == math.MaxUint64 {
		return false
	}
	return slices.ContainsFunc(s.due, func(due uint64) bool {
		isValid := s.lastFired < due && s.next <= due+s.maxDelay
		return isValid && due <= uint64(t.UnixMicro())
	})
}

// skip makes systemd skip each start of a job.
func (d *Driver) skip(job string) error {
	if err := os.WriteFile(skipFile(CgroupOf(d.plan.Slice).Gate, job), nil, 0o644); err != nil {
		return fmt.Errorf("cannot keep %s from running twice: %w", job, err)
	}
	return nil
}

// skipCatchUps skips the jobs of the timers that could catch up. Call it before the members start.
func (d *Driver) skipCatchUps(ctx context.Context, members []Member) error {
	for _, t := range d.plan.tasks {
		c := &catchUp{task: t, since: time.Now()}
		for _, timer := range members {
			if !timer.is(".timer") || !slices.Contains(timer.Triggers, t.job.Name) {
				continue
			}
			s, err := d.bus.schedule(ctx, timer.Name)
			if err != nil {
				return err
			}
			if len(s.due) > 0 && !s.isNew && !s.atStart {
				c.timers = append(c.timers, timer.Name)
			}
		}
		if len(c.timers) == 0 || !c.keepSkippable(d.plan.Slice) {
			continue
		}
		for _, m := range c.units() {
			if err := d.skip(m.Name); err != nil {
				return err
			}
		}
		d.catchUps = append(d.catchUps, c)
	}
	return nil
}

// admitJobs stops skipping the jobs whose timers have nothing left to catch up on.
func (d *Driver) admitJobs(ctx context.Context) {
	d.catchUps = slices.DeleteFunc(d.catchUps, func(c *catchUp) bool {
		if !d.isOver(ctx, c) {
			return false
		}
		d.forgetRefusal(ctx, c.job)
		for _, m := range c.units() { // the job is the last, so that it never runs without its helpers
			err := os.Remove(skipFile(CgroupOf(d.plan.Slice).Gate, m.Name))
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return false
			}
		}
		return true
	})
}

// isOver reports whether no start of a job is pending or still to come for an earlier due time, and works towards that.
func (d *Driver) isOver(ctx context.Context, c *catchUp) bool {
	var unsettled []string
	owes := false
	for _, timer := range c.timers {
		s, err := d.bus.schedule(ctx, timer)
		if err != nil {
			return false
		}
		if owes = owes || s.owes(c.since); !s.settled {
			unsettled = append(unsettled, timer)
		}
	}
	states, err := d.look(ctx) // after the schedules, so that a job is seen if a timer has fired meanwhile
	if err != nil {
		return false
	}
	job := states[c.job.Name]
	// The order cancels a pending start or restart. Its end also makes the timers compute their times anew. Up to
	// systemd 257 they then count from their present start, so a random delay need not be waited for.
	if job.job == "start" || job.awaitsRestart() || owes && !c.stopped {
		c.stopped = d.bus.manager(ctx, "StopUnit", c.job.Name, "ignore-dependencies").Err == nil
		return false
	}
	if len(c.helpers) > 0 { // their starts outlast that of the job
		helpers, err := d.bus.states(ctx, c.helpers)
		if err != nil || slices.ContainsFunc(c.helpers, func(m Member) bool { return helpers[m.Name].job != "" }) {
			return false
		}
	}
	mayFire := func(timer string) bool { return !states[timer].rests() || states[timer].job != "" }
	return !owes && job.rests() && job.job == "" && !slices.ContainsFunc(unsettled, mayFire)
}

// isCatchUp reports whether a job is skipped by skipCatchUps, so that a start of it does no work.
func (d *Driver) isCatchUp(job string) bool {
	return slices.ContainsFunc(d.catchUps, func(c *catchUp) bool { return c.job.Name == job })
}

// hasFreshCatchUp reports whether a job has only just been skipped. That usually ends within milliseconds.
func (d *Driver) hasFreshCatchUp() bool {
	return slices.ContainsFunc(d.catchUps, func(c *catchUp) bool { return time.Since(c.since) < lookInterval })
}

// skipNone removes the files that skip jobs, also those of an instance that has died. The timers must be stopped.
func (d *Driver) skipNone() {
	files, _ := filepath.Glob(skipFile(CgroupOf(d.plan.Slice).Gate, "*")) // fails only for a wrong pattern
	for _, file := range files {
		_ = os.Remove(file) // the instance has created it, and so may remove it
	}
	d.catchUps = nil
}
