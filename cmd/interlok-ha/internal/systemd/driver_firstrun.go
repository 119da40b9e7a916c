package systemd

import (
	"context"
	"slices"
)

// OnUnitActiveSec= and OnUnitInactiveSec= count from the last run of the job on this machine, so such a timer never
// fires without a first run. That run usually comes with the boot, when the machine is not master and systemd skips it.

// startsAtBoot reports whether the job would have had a first run outside the cluster, because it is enabled, or one of
// its timers counts from the boot.
func (t task) startsAtBoot() bool {
	return slices.ContainsFunc(t.job.PulledBy, func(name string) bool { return hasType(name, ".target") }) ||
		slices.ContainsFunc(t.timers, func(m Member) bool { return m.Timer.SinceBoot })
}

// examineFirstRun records a warning for each timer of a task that would never fire on a new master.
func (p *planner) examineFirstRun(t task) {
	firesAlone := func(m Member) bool { return m.Timer.SinceStart || len(m.Timer.Calendar) > 0 }
	if t.startsAtBoot() || slices.ContainsFunc(t.timers, firesAlone) {
		return
	}
	for _, timer := range t.timers {
		if timer.Timer.SinceJob {
			p.noteLimit("add OnActiveSec= to the timer",
				"%s has only OnUnitActiveSec= or OnUnitInactiveSec=, so on a new "+
					"master it does not fire until somebody starts %s", timer.Name, t.job.Name)
		}
	}
}

// stalledTimer returns the name of a timer that waits for the first run of its job, or "".
func (t task) stalledTimer(states map[string]state) string {
	if job := states[t.job.Name]; !job.isInactive() || job.job != "" {
		return ""
	}
	for _, timer := range t.timers {
		if timer.Timer.SinceJob && states[timer.Name].sub == "elapsed" {
			return timer.Name
		}
	}
	return ""
}

// startFirstRuns starts the jobs whose timers count from the job's last run on this machine, and still wait for a first
// one. That run would have come with the boot, but systemd skipped it because the machine was not master.
//
// Each job is tried once, because a condition of its own may skip it again. tried has the jobs of earlier calls, and
// the result adds to them.
func (d *Driver) startFirstRuns(ctx context.Context, states map[string]state, tried []string) []string {
	for _, t := range d.plan.tasks {
		job := t.job.Name
		awaitsBootRun := t.stalledTimer(states) != "" && t.startsAtBoot()
		if awaitsBootRun && !d.isSkipped(job) && !slices.Contains(tried, job) {
			_ = d.bus.callManager(ctx, "StartUnit", job, "replace") // after an error, reviewJobs reports the timer
			tried = append(tried, job)
		}
	}
	return tried
}
