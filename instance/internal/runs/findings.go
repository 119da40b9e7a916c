package runs

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/escape"
	"github.com/interlok-ha/interlok-ha/internal/finding"
	"github.com/interlok-ha/interlok-ha/internal/flowapi"
)

// This file words the findings about runs. The file problems.go decides when they apply.

// problem begins a problem of a workflow.
func problem(subject, format string, args ...any) *finding.Draft {
	return finding.New(admin.ProblemWorkflow, subject, format, args...)
}

// escaped completes a finding. Its text goes to the log, and users choose the names in it.
func escaped(d *finding.Draft) admin.Finding {
	d.Text = escape.Text(d.Text, "")
	d.Of = escape.Text(d.Of, "")
	return d.Finding()
}

func timestamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// stalledFinding reports that the progress of runs cannot be committed.
func stalledFinding(err error) admin.Finding {
	d := problem("", "runs of workflows wait").Because("their progress cannot be committed (%v)", err)
	switch {
	case errors.Is(err, cache.ErrNoMemory):
		d.Do("raise failover.cache.max.bytes on all instances")
	case errors.Is(err, cache.ErrNoReplica):
		d.Do("start another instance that keeps a copy, or find in interlok-ha status why it is not in sync")
	default:
		d.Text += ": look at interlok-ha cache stats"
		d.Remedy("Check whether the slaves' copies are in sync. If one lags, check its disk and its network.").
			Run(finding.Master, "interlok-ha cache stats")
	}
	return escaped(d.LinkList(admin.MessageRunning))
}

// givenUpFinding counts the runs of a workflow that were given up.
func givenUpFinding(workflow string, count int) admin.Finding {
	summary := fmt.Sprintf("%s of the workflow %s %s given up",
		pluralize(count, "1 run", "%d runs"), workflow, pluralize(count, "was", "were"))

	return escaped(problem(workflow, "%s: see interlok-ha messages ls --state given-up, "+
		"and messages show ID, retry ID or cancel ID", summary).
		Reword("%s", summary).
		Explain("Such a run keeps its completed steps, and waits until you retry or cancel it.").
		Remedy("List them with their errors.").
		Run(finding.Master, "interlok-ha messages ls --state given-up --workflow", workflow).
		Remedy("Once you have fixed the cause, retry them.").
		Run(finding.Master, "interlok-ha messages retry --state given-up --workflow", workflow).
		LinkList(admin.MessageGivenUp))
}

// refusedScheduleFinding reports a schedule whose run cannot be started.
func refusedScheduleFinding(workflow string, due time.Time, why *admin.Error) admin.Finding {
	return escaped(problem(workflow+" cannot start", "the schedule of the workflow %s waits since %s: %s",
		workflow, timestamp(due), strings.TrimSuffix(why.Detail+"; "+why.Mend, "; ")).
		Reword("A scheduled run of the workflow %s cannot start.", workflow).
		Explain("It was due at %s. Cause: %s", timestamp(due), why.Detail).
		Remedy("To let it start, %s", cmp.Or(why.Mend, "fix that cause")))
}

// dueScheduleFinding reports a schedule whose workflow no program defines. key is the schedule's key in the cache.
func dueScheduleFinding(workflow string, due time.Time, key string) admin.Finding {
	return escaped(problem(workflow+" is due", "the schedule of the workflow %s waits since %s, "+
		"because no program on the master defines it: start one that does, "+
		"or end the schedule with interlok-ha cache rm %q", workflow, timestamp(due), key).
		Reword("No program on the master defines the scheduled workflow %s.", workflow).
		Explain("A run was due at %s.", timestamp(due)).
		Remedy("Start a program that defines it.").
		Remedy("If you have retired the workflow, remove its schedule.").
		Risk("The runs that are due never start.").
		Run(finding.Master, "interlok-ha cache rm", key))
}

// undefinedFinding counts the runs of a workflow that no program defines.
func undefinedFinding(workflow string, count int) admin.Finding {
	return escaped(problem(workflow+" has no program", "%s of the workflow %s %s",
		pluralize(count, "1 run", "%d runs"), workflow, pluralize(count, "waits", "wait")).
		Because("no program on the master defines it").
		Do("start one that does").
		LinkList(admin.MessageRunning))
}

// memoryFinding reports runs that wait for memory.
func memoryFinding() admin.Finding {
	return escaped(problem("memory", "runs of workflows wait for older ones to end").
		Because("the cache's memory is nearly full").
		Do("raise failover.cache.max.bytes on all instances").
		LinkList(flowapi.Queued))
}

// blockedFinding reports runs that wait for a slot of their workflow.
func blockedFinding(workflow string, since time.Time) admin.Finding {
	return escaped(problem(workflow+" is blocked", "runs of the workflow %s wait for a slot", workflow).
		And("no step has completed since %s", timestamp(since)).
		Do("find the open steps with interlok-ha messages ls, and give them a timeout, or raise the concurrency").
		Run(finding.Master, "interlok-ha messages ls --phase working --workflow", workflow).
		LinkList(flowapi.Queued))
}

// openStepFinding reports a step that has been open for too long.
func openStepFinding(workflow, step string, since time.Time) admin.Finding {
	return escaped(problem(workflow+" has an open step",
		"the step %.64q of the workflow %.64q has been open since %s: find it with interlok-ha messages ls; "+
			"if it hangs, restart its program by a switchover, and give it a timeout",
		step, workflow, timestamp(since)).
		Reword("The step %.64q of the workflow %.64q may hang.", step, workflow).
		Explain("It has been running since %s.", timestamp(since)).
		Remedy("Find its message, and check what the step waits for.").
		Run(finding.Master, "interlok-ha messages ls --state in-flight --workflow", workflow).
		Remedy("If it hangs, restart the service on another machine. Later, give the step a timeout.").
		Risk("The service is interrupted, and the step may run a second time.").
		Run(finding.Master, "interlok-ha switchover").
		LinkList(admin.MessageInFlight))
}

// outdatedScheduleFinding names the candidates that would reject the schedule of a workflow.
func outdatedScheduleFinding(workflow string, names []string) admin.Finding {
	return escaped(problem("outdated candidates", "the service would fail under a master of release 0.2.0 or "+
		"earlier, which rejects the schedule of the workflow %s", workflow).
		Reword("The service would fail under a master of release 0.2.0 or earlier.").
		Explain("That release rejects the schedule of the workflow %s.", workflow).
		Do("upgrade %s", strings.Join(names, ", ")))
}

// outdatedRunsFinding names the candidates that could not resume some of the runs.
func outdatedRunsFinding(names []string) admin.Finding {
	return escaped(problem("outdated candidates",
		"runs with branches, signals or children would wait under a master of release 0.2.0 or earlier").
		Reword("Some runs would wait under a master of release 0.2.0 or earlier.").
		Explain("That release cannot resume runs with branches, signals or children.").
		Do("upgrade %s", strings.Join(names, ", ")))
}
