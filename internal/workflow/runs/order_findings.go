package runs

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// adviceRunsUnordered is the code of the advice that the order of a workflow's runs is not assured.
const adviceRunsUnordered = "runs-unordered"

// command returns a subcommand of "messages" that acts on the first holder.
func (h holdup) command(words shell.Literal) shell.Command {
	command := shell.Interlok(words+" --workflow", h.workflow)
	if strings.HasPrefix(h.id, "-") {
		return command.Then("--", h.id)
	}
	return command.Then("", h.id)
}

// describe says how many runs wait for the first holder, and how many wait in all.
func (h holdup) describe(d *finding.Draft) {
	waiting := pluralize(h.behind,
		"1 later run with the same order key waits", "%d later runs with the same order key wait")
	if h.cancelled.ID == "" {
		d.Explain("The run %.200q keeps its turn, so %s.", h.id, waiting)
	} else {
		d.Explain("The run %.200q keeps the turn of its cancelled ancestor %.200q of the workflow %.64q, so %s.",
			h.id, h.cancelled.ID, h.cancelled.Workflow, waiting)
	}

	d.If(h.keys > 1).Explain("In all, %d runs wait for %d keys.", h.waiting, h.keys)
	d.LinkMessage(keyOf(flowapi.Run{Workflow: h.workflow, ID: h.id}), h.workflow)
}

// offerCancel adds the remedy that ends the turn of the first holder.
func (h holdup) offerCancel(d *finding.Draft) {
	risk := "Its remaining steps do not run."
	if h.cancelled.ID != "" {
		risk = "Its remaining compensations do not run."
	}

	d.Remedy("To let the later runs go on without that run, cancel it.").
		Risk(risk).
		Run(finding.Master, h.command("messages cancel"))
}

// stuckKeyFinding replaces givenUpFinding if runs wait behind the given-up ones.
func stuckKeyFinding(givenUp int, h holdup) *finding.Draft {
	d := problem(h.workflow, "%s of the workflow %.64q %s given up, which blocks an order key.",
		pluralize(givenUp, "1 run", "%d runs"), h.workflow, pluralize(givenUp, "was", "were")).
		With(h.describe).
		Remedy("Read the error of the run %.200q.", h.id).
		Run(finding.Master, h.command("messages show")).
		Remedy("Once you have fixed the cause, retry it. That keeps the order.").
		Run(finding.Master, h.command("messages retry")).
		With(h.offerCancel)

	d.If(givenUp > 1).Remedy("List all given-up runs with their errors.").
		Run(finding.Master, shell.Interlok("messages ls --state given-up --workflow", h.workflow)).
		Remedy("Once you have fixed the causes, retry them all.").
		Run(finding.Master, shell.Interlok("messages retry --state given-up --workflow", h.workflow))
	return d.LinkList(admin.MessageGivenUp)
}

// heldKeyFinding reports runs that have kept others waiting for long.
func heldKeyFinding(h holdup) *finding.Draft {
	d := finding.Describe(adviceRunsWait, h.workflow+" has a held key",
		"A run of the workflow %.64q has kept others waiting for over %.0f minutes.", h.workflow, heldAfter.Minutes()).
		With(h.describe).
		LinkList(flowapi.Queued)

	if h.hasEnded {
		return d.Explain("That run has ended, but one of its steps has not returned.").
			Remedy("List the runs that wait.").
			Run(finding.Master, shell.Interlok("messages ls --phase queued --workflow", h.workflow)).
			Remedy("To end the step, restart the service on another machine.").
			Risk("The service is interrupted.").
			Run(finding.Master, shell.Interlok("switchover"))
	}
	return d.Remedy("See what that run waits for.").
		Run(finding.Master, h.command("messages show")).
		With(h.offerCancel)
}

// refusedKeyFinding describes the order key for which the most starts were refused. The parameter keys is the number of
// all order keys with refused starts.
func refusedKeyFinding(workflow string, most refusedStarts, keys int) *finding.Draft {
	d := finding.Describe(adviceRunsWait, workflow+" has a full key",
		"Starts of the workflow %.64q with the order key %.200q were refused.", workflow, most.key).
		Explain("At least %d runs waited for that key, and unfinished runs had used half of their room.", longLane).
		Explain("The rest is kept for other keys.").
		Explain("%s refused, the last at %s.", pluralize(most.count, "1 start was", "%d starts were"),
			timestamp(most.last))
	d.If(keys > 1).Explain("Starts were also refused for %s.", pluralize(keys-1, "1 other key", "%d other keys"))

	return d.Explain("This advice ends %.0f minutes after the last refusal.", refusedFor.Minutes()).
		Remedy("List the key's runs. If the one in the column BEHIND is stuck, see what it waits for.").
		Run(finding.Master,
			shell.Interlok("messages ls --state in-flight --workflow", workflow).Then("--order-key", most.key)).
		Remedy("If they are only slow, let the callers start fewer, or let the developer divide the key.").
		Remedy("Check that the callers repeat the refused starts in their order.").
		LinkList(flowapi.Queued)
}

// interruptedRetryFinding describes a run whose retry was interrupted after the retry had resumed some of the run's
// descendants. The parameter others is the number of further runs with an interrupted retry.
func interruptedRetryFinding(ancestor flowapi.Run, others int) *finding.Draft {
	h := holdup{workflow: ancestor.Workflow, id: ancestor.ID}
	d := finding.Describe(adviceRunsWait, "interrupted retry",
		"A retry of the run %.200q of the workflow %.64q was interrupted.", h.id, h.workflow).
		Explain("It has resumed descendants, which wait for the turn of that run.")
	d.If(others > 0).Explain("The same is true of %s.", pluralize(others, "1 more run", "%d more runs"))

	return d.Remedy("To let the resumed descendants of that run go on, repeat the retry.").
		Run(finding.Master, h.command("messages retry")).
		Remedy("To end them instead, cancel that run.").
		Risk("Their remaining steps do not run.").
		Run(finding.Master, h.command("messages cancel")).
		LinkMessage(keyOf(ancestor), h.workflow)
}

// keylessFinding counts the runs that lack the order key which their workflow expects.
func keylessFinding(workflow string, count, unfinished int) *finding.Draft {
	d := finding.Describe(adviceRunsUnordered, workflow, "%s of the workflow %.64q %s started without an order key.",
		pluralize(count, "1 run", "%d runs"), workflow, pluralize(count, "was", "were")).
		Explain("Such a run waits for no other, so it can overtake others or be overtaken.")
	d.If(unfinished > 0).Explain("Of these, %s not ended yet.", pluralize(unfinished, "1 has", "%d have"))

	return d.Explain("This advice ends an hour after the last such run.").
		Remedy("Add flow.OrderBy or order_by= to each program that starts this workflow. Over HTTP, send orderKey.").
		Remedy("On the command line, pass the key with %s.", shell.Interlok("messages start --order-key KEY")).
		Remedy("List the unfinished runs, to check their order.").
		Run(finding.Master, shell.Interlok("messages ls --state in-flight --workflow", workflow))
}
