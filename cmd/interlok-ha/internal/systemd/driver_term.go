package systemd

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/units"
)

// When one unit fails, the master restarts all of them. Outside the cluster that failure would not touch a timer, and a
// restart changes when a timer fires. So the timers stay active until the term ends. Their jobs cannot run while the
// units are down, and are started afterwards if they have fallen due.

// pauseTimeout limits the time for reading the timers before a restart of the units, because that delays their stop.
const pauseTimeout = 5 * time.Second

// term is what a Driver remembers from one run of the units to the next. The zero value stands for a slave.
type term struct {
	begun      bool
	lastWorked time.Time         // when the service last worked before this term; zero if that is unknown
	pauses     map[string]*pause // by the name of the job
	gaps       map[string]*gap   // by the name of the job
	advice     []units.Advice    // the result of the last reviewJobs
}

// begin begins a term, unless one is going on.
func (t *term) begin(lastWorked time.Time) {
	if !t.begun {
		*t = term{begun: true, lastWorked: lastWorked, pauses: map[string]*pause{}, gaps: map[string]*gap{}}
	}
}

// mayPause reports whether the timers of a job have started in this term, and are not paused yet.
func (t *term) mayPause(job string) bool { return t.gaps[job] != nil && t.pauses[job] == nil }

// EndTerm implements [units.Driver].
func (d *Driver) EndTerm() {
	d.term = term{}
	d.publishAdvice()
}

// pause is the time for which a job is skipped because the units restart.
type pause struct {
	began time.Time
	// schedules has the schedules, at the beginning of the pause, of the job's timers that have stayed active.
	schedules map[string]schedule
	// missed is true if a timer was stopped before a due time in the pause.
	missed bool
}

// noteStopped records that a timer has not stayed active, as when it is PartOf= a unit that has stopped. It starts anew
// at the given time, and may then fire for a due time that it has had already.
func (p *pause) noteStopped(timer string, until time.Time) {
	p.missed = p.missed || p.schedules[timer].willFireForDueBy(until)
	delete(p.schedules, timer)
}

// owesRun reports whether the job has fallen due in the pause, and has not been started since. schedules has the
// present schedules of the timers that have stayed active.
func (p *pause) owesRun(schedules map[string]schedule, run lastRun) bool {
	var due time.Time
	if p.missed {
		due = p.began
	}
	for _, s := range schedules {
		if fired := timeOf(s.lastFired); fired.After(p.began) && fired.After(due) {
			due = fired
		}
	}
	return run.began.Before(due) && !run.pending
}

// pauseTimers prepares a restart of the units within a term: it marks each job as paused, so that its timers stay
// active. The timers of a job that cannot be paused are stopped later, and start as in a new term.
func (d *Driver) pauseTimers(ctx context.Context) {
	if !d.term.begun {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pauseTimeout) // ctx ends with the keeper
	defer cancel()

	began := time.Now()
	for _, t := range d.plan.tasks {
		job := t.job.Name
		// The timers of a job that is still skipped may fire for another term.
		if !d.term.mayPause(job) || d.isSkipped(job) || !t.keepSkippable(d.plan.Slice) {
			continue
		}
		if schedules, err := d.bus.schedules(ctx, Names(t.timers)); err == nil {
			d.term.pauses[job] = &pause{began: began, schedules: schedules}
		}
	}
}

func (b *Bus) schedules(ctx context.Context, timers []string) (_ map[string]schedule, err error) {
	all := map[string]schedule{}
	for _, timer := range timers {
		if all[timer], err = b.schedule(ctx, timer); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (d *Driver) pausedTasks() []task {
	return slices.DeleteFunc(slices.Clone(d.plan.tasks), func(t task) bool { return d.term.pauses[t.job.Name] == nil })
}

// isPaused reports whether m is a timer that stays active while the other units stop.
func (d *Driver) isPaused(m Member) bool {
	return m.is(".timer") && slices.ContainsFunc(d.pausedTasks(), func(t task) bool {
		return slices.Contains(Names(t.timers), m.Name)
	})
}

// endPause starts a job that has fallen due while the units restarted. Call it when the job is no longer skipped.
func (d *Driver) endPause(ctx context.Context, t task) error {
	p := d.term.pauses[t.job.Name]
	if p == nil {
		return nil
	}

	schedules, err := d.bus.schedules(ctx, slices.Collect(maps.Keys(p.schedules)))
	if err != nil {
		return err
	}

	// The run is read after the schedules, so that it shows if a timer has started the job meanwhile.
	run, err := d.bus.lastRun(ctx, t.job.Name)
	if err == nil && p.owesRun(schedules, run) {
		err = d.bus.callManager(ctx, "StartUnit", t.job.Name, "replace").Err
	}

	if err == nil {
		delete(d.term.pauses, t.job.Name)
	}
	return err
}
