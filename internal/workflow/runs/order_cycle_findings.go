package runs

import (
	"fmt"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// maxNamedRuns limits how many runs the status describes when it reports a cycle of runs that wait for each other.
const maxNamedRuns = 20

// cycleFinding returns the problem that reports a workflow's deadlocks, each of which is a cycle of runs that wait for
// each other. The problem describes the first cycle, and only counts the others.
func cycleFinding(workflow string, cycles []cycle) *finding.Draft {
	c := cycles[0]
	first := holdup{workflow: workflow, id: c[0].run.id()}

	d := problem(workflow+" has a cycle", "Runs of the workflow %.64q wait for each other for ever.", workflow).
		With(c.describe).
		Explain("All later runs with their order keys wait too.")
	d.If(len(cycles) > 1).Explain("There %s.", pluralize(len(cycles)-1, "is 1 more cycle", "are %d more cycles"))

	return d.Remedy("See what the run %.200q has done.", first.id).
		Run(finding.Master, first.command("messages show")).
		With(c.offerCancel).
		Remedy("To prevent cycles, the developer lets no run with an order key wait for a child with another one.").
		LinkMessage(c[0].run.key, workflow).
		LinkList(flowapi.Waiting)
}

// describe adds to the finding what each run of the cycle has completed, and what it waits for. It skips a child that
// is merely queued behind another run with the same order key, because the text about the parent already mentions that
// child. It never skips a cancelled child.
func (c cycle) describe(d *finding.Draft) {
	count := 0
	for i, w := range c {
		if w.isBehind && !w.isCancelled {
			continue
		}

		count++
		if count > maxNamedRuns {
			continue
		}

		d.Explain("The run %s has completed %s, and waits for %s.", c.name(i), w.completedText(), c.awaitedText(i))
	}

	if more := count - maxNamedRuns; more > 0 {
		d.Explain("The cycle has %s.", pluralize(more, "1 more run", "%d more runs"))
	}
}

// awaitedText says what the run at this index waits for.
func (c cycle) awaitedText(i int) string {
	switch next := c[(i+1)%len(c)]; {
	case c[i].isBehind:
		return c.name(i+1) + " before it can compensate for its cancel"
	case next.isCancelled:
		return "the compensations of " + c.name(i+1)
	case next.isBehind:
		return "a child that is behind " + c.name(i+2)
	}
	return "its child " + c.name(i+1)
}

// name returns the quoted id of the run at index i, modulo the cycle's length. It adds the run's workflow if that
// differs from the workflow of the cycle's first run.
func (c cycle) name(i int) string {
	r := c[i%len(c)].run
	if r.queue == c[0].run.queue {
		return fmt.Sprintf("%.200q", r.id())
	}
	return fmt.Sprintf("%.200q of the workflow %.64q", r.id(), r.queue.name)
}

// offerCancel adds the remedies that end the deadlock by cancelling the first run of the cycle.
func (c cycle) offerCancel(d *finding.Draft) {
	w := c[0]
	first := holdup{workflow: w.run.queue.name, id: w.run.id()}

	if w.isCancelledBehind() {
		d.Remedy("To let the others go on, cancel that run again.").
			Risk("Its own compensations do not run. Those of its ancestors do.").
			Run(finding.Master, first.command("messages cancel"))
		return
	}

	risk := "Its children are cancelled too, and its remaining steps do not run."
	if w.compensates {
		risk += " It runs its compensations, so its work has to be started anew."
	} else if len(w.completed) > 0 {
		risk += " Nothing undoes " + w.completedText() + ", so its work is left half done."
	}
	d.Remedy("To let the others go on, cancel one run of the cycle.").
		Risk(risk).
		Run(finding.Master, first.command("messages cancel"))

	// Compensations are steps that undo a run's work when the run is cancelled. Once they have begun, a retry can only
	// continue the undoing, and cannot finish the original work. So advise a retry only if no run of the cycle has
	// compensations.
	canResume := !slices.ContainsFunc(c, func(w waiter) bool { return w.compensates })
	d.If(canResume).Remedy("To finish its work, retry it when the others have ended.").
		Risk("It comes after the newer runs with its order key, and may overwrite their work.").
		Run(finding.Master, first.command("messages retry"))
}

// completedText names the completed steps of a run.
func (w waiter) completedText() string {
	var quoted []string
	for _, name := range w.completed[:min(len(w.completed), maxNamedSteps)] {
		quoted = append(quoted, fmt.Sprintf("%.64q", name))
	}

	switch list := strings.Join(quoted, ", "); {
	case len(w.completed) == 0:
		return "no step"
	case len(w.completed) == 1:
		return "the step " + list
	case len(w.completed) > maxNamedSteps:
		return "the steps " + list + " and others"
	default:
		return "the steps " + list
	}
}
