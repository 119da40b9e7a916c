package systemd

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// When one unit fails, the master restarts all of them. Outside the cluster that failure would not touch a timer, and a
// restart changes when a timer fires. So the timers stay active until the term ends. Their jobs cannot run while the
// units are down, and are started afterwards if they have fallen due.

// pauseTimeout limits the time for reading the timers before a restart of the units, because that delays their stop.
const pauseTimeout = 5 * time.Second

// term is what a Driver remembers while its instance is master, across restarts of the units. It is the zero value on a
// slave.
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

// pause describes the time in which the master restarts its units, while the timers of a job stay active. systemd skips
// the job meanwhile, and the job is started afterwards if it has fallen due.
type pause struct {
	began time.Time
	// schedules has the schedules, at the beginning of the pause, of the job's timers that have stayed active.
	schedules map[string]schedule
	// missed is true if one of the timers was stopped during the pause, and so could not fire for a due time in it.
	missed bool
}

// noteStopped records that a timer was stopped during the restart of the units, as happens if it is PartOf= one of
// them. until is when it starts again. If it was due by then, the job has missed a run. Its later firing proves
// nothing, because it may repeat an old due time, so its schedule is dropped.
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
		// A job may still be skipped because its timers could fire for a due time of an earlier term. It is not paused,
		// because such a firing would count as a run that has to be made up for.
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
