package systemd

import (
	"context"
	"path/filepath"
	"slices"
)

// This file finds all units that run when a timer fires. A new master skips a job for which the timer fires late, so
// that the job is not repeated. But systemd starts what a unit pulls in even if it skips that unit, so each of these
// units has to be skipped too.

// task is what runs when a timer fires.
type task struct {
	timers  []Member // the members that trigger the job
	job     Member   // the service or target that the timer triggers
	helpers []Member // what only the job pulls in, directly or not; they need not be members of the plan
}

// units returns all units that run when the timer fires. The job is the last.
func (t task) units() []Member { return append(slices.Clone(t.helpers), t.job) }

func (t task) has(name string) bool { return slices.Contains(Names(t.units()), name) }

// skipDropInOf returns the path of the drop-in that lets the instance make systemd skip a unit, such as one that a
// timer's job pulls in. It is a separate file, because such a unit need not have the usual drop-in of `unit setup`. The
// service that a timer triggers has the condition in its usual drop-in instead.
func skipDropInOf(unit string) string {
	return filepath.Join(unitFolder, unit+".d", "interlok-ha-skip.conf")
}

// skipCondition returns the line of a drop-in that makes systemd skip the unit while its skip file exists.
func skipCondition(gate, unit string) string {
	return "ConditionPathExists=!" + skipFile(gate, unit) + "\n"
}

// findTasks finds what each timer starts. It warns of work that cannot be skipped because other units start it too.
func (p *planner) findTasks(ctx context.Context) error {
	for _, m := range p.Members {
		if !m.is(".service", ".target") || !hasTimer(m, p.Members) {
			continue
		}
		if !isOnDemand(m, p.Members) {
			p.noteLimit("let only the timer start it",
				"%s has a timer, and is also listed or pulled in, so a new master "+
					"can repeat it", m.Name)
			continue
		}

		t, err := p.taskOf(ctx, m)
		if err != nil {
			return err
		}
		p.tasks = append(p.tasks, t)
		p.examineFirstRun(t)
	}
	return nil
}

// taskOf returns the timers of a job, and the units that only this job pulls in, directly or not. A oneshot unit that
// other units start too cannot be skipped together with the job. taskOf warns of it, because a new master can repeat
// it.
func (p *planner) taskOf(ctx context.Context, job Member) (task, error) {
	t := task{job: job}
	for _, timer := range timersAmong(p.Members) {
		if slices.Contains(timer.Triggers, job.Name) {
			t.timers = append(t.timers, timer)
		}
	}

	pullers, err := p.pullers(ctx)
	if err != nil {
		return t, err
	}

	isOther := func(name string) bool { return !t.has(name) }
	var shared []*Unit
	for queue := []*Unit{job.Unit}; len(queue) > 0; queue = queue[1:] {
		for _, name := range queue[0].Pulls {
			if !hasType(name, ".service", ".target") || t.has(name) {
				continue
			}

			u, err := p.read(ctx, name)
			if err != nil {
				return t, err
			}
			// PulledBy lacks a unit that starts u by OnSuccess=.
			if !p.startsAnew(u) || !slices.Contains(u.PulledBy, queue[0].Name) {
				continue
			}

			if slices.ContainsFunc(slices.Concat(u.PulledBy, pullers[u.Name]), isOther) {
				shared = append(shared, u)
			} else {
				t.helpers = append(t.helpers, Member{Unit: u, Root: job.Root})
				queue = append(queue, u)
			}
		}
	}

	for _, u := range shared {
		if u.isJob() && !t.has(u.Name) {
			p.noteLimit("if that does harm, run its command as an ExecStartPre= instead",
				"other units than %s start %s "+
					"too, so a new master can repeat it", job.Name, u.Name)
		}
	}
	return t, nil
}

// pullers returns, for each unit that the members pull in or trigger, directly or not, which units do so. PulledBy
// lacks those that systemd has unloaded, as it does with a stopped unit that is not enabled.
func (p *planner) pullers(ctx context.Context) (map[string][]string, error) {
	pullers := map[string][]string{}
	for queue := Names(p.Members); len(queue) > 0; queue = queue[1:] {
		u, err := p.read(ctx, queue[0])
		if err != nil {
			return nil, err
		}
		if belongsToMachine(u) {
			continue
		}

		for _, name := range slices.Concat(u.Pulls, u.Triggers) {
			if pullers[name] == nil && hasType(name, ".service", ".target") {
				queue = append(queue, name)
			}
			pullers[name] = append(pullers[name], u.Name)
		}
	}
	return pullers, nil
}

// startsAnew reports whether a new master would start u only because a timer's job pulls it in.
func (p *planner) startsAnew(u *Unit) bool {
	if i := slices.Index(Names(p.Members), u.Name); i >= 0 {
		return !p.Members[i].Listed
	}
	isJobOrTarget := u.isJob() || u.is(".target")
	return u.LoadState == "loaded" && !belongsToMachine(u) && isJobOrTarget
}
