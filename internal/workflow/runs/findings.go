package runs

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// This file words the findings about runs. The file problems.go decides when they apply.

// problem begins a problem of a workflow.
func problem(subject, format string, args ...any) *finding.Draft {
	return finding.Describe(admin.ProblemWorkflow, subject, format, args...)
}

// finish completes a finding. It escapes the subject, because users choose the names in it.
func (cfg *Config) finish(d *finding.Draft) admin.Finding {
	f := d.Finding(cfg.Target)
	f.Of = escape.Text(f.Of, "")
	return f
}

func timestamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// stalledFinding reports that the progress of runs cannot be committed.
func (cfg *Config) stalledFinding(err error) *finding.Draft {
	cause := err.Error()
	if errors.Is(err, context.DeadlineExceeded) {
		cause = "the other copies of the cache have not confirmed it in time"
	}

	d := problem("", "Workflows stand still, because %q cannot save their progress: %s.", cfg.Instance, cause)
	switch {
	case errors.Is(err, cachetypes.ErrNoMemory):
		d.With(cfg.Install.DoubleCache)
	case errors.Is(err, cachetypes.ErrNoReplica):
		d.Remedy("The progress has to reach a second machine. Start the instance on each slave where it is stopped.").
			With(cfg.Install.Control("that slave", "start")).
			Remedy("See which slaves are connected, and how far they are behind.").
			Run(finding.Master, shell.Interlok("cache stats"))
	default:
		d.Remedy("Check whether the slaves' copies are in sync. If one lags, check its disk and its network.").
			Run(finding.Master, shell.Interlok("cache stats"))
	}
	return d.LinkList(admin.MessageRunning)
}

// givenUpFinding counts the runs of a workflow that were given up.
func givenUpFinding(workflow string, count int) *finding.Draft {
	return problem(workflow, "%s of the workflow %.64q %s given up.",
		pluralize(count, "1 run", "%d runs"), workflow, pluralize(count, "was", "were")).
		Explain("Such a run keeps its completed steps, and waits until you retry or cancel it.").
		Remedy("List them with their errors.").
		Run(finding.Master, shell.Interlok("messages ls --state given-up --workflow", workflow)).
		Remedy("Once you have fixed the cause, retry them.").
		Run(finding.Master, shell.Interlok("messages retry --state given-up --workflow", workflow)).
		LinkList(admin.MessageGivenUp)
}

// refusedScheduleFinding reports a schedule whose run cannot be started.
func (cfg *Config) refusedScheduleFinding(workflow string, due time.Time, why *admin.Error) *finding.Draft {
	return problem(workflow+" cannot start",
		"A scheduled run of the workflow %.64q cannot start: %s.", workflow, why.Detail).
		Explain("It was due at %s.", timestamp(due)).
		With(cfg.admitRun(why))
}

// admitRun says how to remove the reason for which a run was refused.
func (cfg *Config) admitRun(why *admin.Error) finding.Part {
	return func(d *finding.Draft) {
		const limit = "failover.cache.max.in.flight"
		switch in := &cfg.Install; {
		case errors.Is(why, cachetypes.ErrNoMemory):
			in.DoubleCache(d)
		case errors.Is(why, cachetypes.ErrFull):
			d.Remedy("To allow twice as many, set %v on each machine.", in.Value(limit, 2*in.MaxInFlight)).
				With(in.Restart(finding.EachMachine))
		default:
			d.Remedy("To let it start, %s", cmp.Or(why.Mend, "fix that cause"))
		}
	}
}

// dueScheduleFinding reports a schedule whose workflow no program defines. key is the schedule's key in the cache.
func (cfg *Config) dueScheduleFinding(workflow string, due time.Time, key string) *finding.Draft {
	return problem(workflow+" is due", "The service on %q lacks the scheduled workflow %.64q.", cfg.Instance, workflow).
		Explain("A run was due at %s.", timestamp(due)).
		Remedy("Deploy a release of the service that contains it. The run then starts by itself.").
		Remedy("If you have retired the workflow, remove its schedule.").
		Risk("The runs that are due never start.").
		Run(finding.Master, shell.Interlok("cache rm", key))
}

// undefinedFinding counts the runs of a workflow that no program defines.
func (cfg *Config) undefinedFinding(workflow string, count int) *finding.Draft {
	return problem(workflow+" has no program",
		"%s of the workflow %.64q %s: the service on %q has no workflow of that name.",
		pluralize(count, "1 run", "%d runs"), workflow, pluralize(count, "waits", "wait"), cfg.Instance).
		Explain("A release may have renamed or removed it.").
		Remedy("Deploy a release of the service that contains it. The runs then go on by themselves.").
		Remedy("If it is gone for good, list its runs, and cancel each with `%s`.", shell.Interlok("messages cancel")).
		Run(finding.Master, shell.Interlok("messages ls --state in-flight --workflow", workflow)).
		LinkList(admin.MessageRunning)
}

// memoryFinding reports runs that wait for memory.
func (cfg *Config) memoryFinding() *finding.Draft {
	return problem("memory", "Runs of workflows wait for older ones to end: the cache's memory is nearly full.").
		With(cfg.Install.DoubleCache).
		LinkList(flowapi.Queued)
}

// blockedFinding reports runs that wait for a slot of their workflow.
func blockedFinding(workflow string, since time.Time) *finding.Draft {
	return problem(workflow+" is blocked", "Runs of the workflow %.64q wait for a slot.", workflow).
		Explain("Only a limited number may run at once, and those have completed no step since %s.", timestamp(since)).
		Remedy("List them, and check the systems that their steps wait for. "+
			"The developer can give those steps a timeout, or allow more runs at once.").
		Run(finding.Master, shell.Interlok("messages ls --phase working --workflow", workflow)).
		LinkList(flowapi.Queued)
}

// openStepFinding reports a step that has been open for too long.
func openStepFinding(workflow, step string, since time.Time) *finding.Draft {
	return problem(workflow+" has an open step",
		"The step %.64q of the workflow %.64q may hang.", step, workflow).
		Explain("It has been running since %s.", timestamp(since)).
		Remedy("Find its message, and check what the step waits for.").
		Run(finding.Master, shell.Interlok("messages ls --state in-flight --workflow", workflow)).
		Remedy("If it hangs, restart the service on another machine. Later, give the step a timeout.").
		Risk("The service is interrupted, and the step may run a second time.").
		Run(finding.Master, shell.Interlok("switchover")).
		LinkList(admin.MessageInFlight)
}
