package diagnose

import (
	_ "embed"
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/test/manual"
)

// adviceSection is the Markdown that follows the table of problems. Its links are relative to docs/reference.
//
//go:embed testdata/advice.txt
var adviceSection string

func TestReference(t *testing.T) {
	page := "# Problems\n\n`status` shows problems as alarms, and `status -o json` has their codes in `problems`. " +
		"Each code is also a series of the metric `interlok_ha_problem`. " +
		"If you have a symptom and no code, begin with [troubleshooting](../recover.md#other-symptoms).\n" +
		manual.Header("code", "meaning", "remedy")
	for _, p := range admin.ProblemTable() {
		remedy := p.Remedy
		if p.Manual != "" {
			remedy += " [More](../" + p.Manual + ")."
		}
		page += manual.Row(manual.Code(p.Code), p.Meaning, remedy)
	}
	page += "\n" + adviceSection
	page += "\n## Why an instance is not ready\n\n" +
		"Each instance sends these reasons with its heartbeats, so `status` shows them for all instances " +
		"(`unready` in JSON). A slave with any of these reasons answers `/readyz` with 503. " +
		"In protocol 3.3 an instance knows only its own reasons.\n" +
		manual.Header("reason", "meaning", "the slave takes over", "`switchover --to` it", "a master")
	for i, r := range reasons {
		why := heartbeat.Reasons(1) << i
		switchover := "fails"
		if why.Has(heartbeat.Passing | heartbeat.ReasonLate) {
			switchover = "waits"
		}
		page += manual.Row(manual.Code(r.code), r.text, effectOnSlave(why), switchover, effectOnMaster(why))
	}
	page += "\nA switchover waits up to `failover.workload.stop.timeout` for its target to become ready. " +
		"For an instance that is late or does not answer, it waits only a moment (PROTOCOL.md §6.6). " +
		"If the instance is not ready by then, " +
		"the master keeps working, and the exit code is 1. With a quorum, a master that cannot store its own vote " +
		"hands over only if the others have enough votes without it.\n\n" +
		"`disk` includes a write that takes 5 s, and is tested every 10 s. `memory` means that less than 2 % of " +
		"memory and swap is left. `late` lasts for one `failover.delay`.\n\n" +
		"An instance also reports `joining` about itself while its vote does not count: " +
		"for one lease after its start, and until the master has admitted it.\n\n" +
		"`lacking` takes the place of `command` on a candidate that lacks a part of the [others' service]" +
		"(cluster.md#the-same-service-everywhere). " +
		"It is the only reason that leaves `/readyz` at 200, so that a rollout can continue.\n"
	manual.Generated(t, "docs/reference/problems.md", page)
}

func effectOnSlave(why heartbeat.Reasons) string {
	switch {
	case why.Has(heartbeat.Barring):
		return "never"
	case why.Has(heartbeat.Hindering):
		return "as the last resort"
	}
	return "if no ready one can"
}

func effectOnMaster(why heartbeat.Reasons) string {
	switch {
	case why.Has(heartbeat.ReasonDrained | heartbeat.ReasonPaused | heartbeat.ReasonHealth):
		return "hands over, and `/master` is 503"
	case why.Has(HandOverReasons):
		return "hands over if another instance is ready"
	case why.Has(NotWorking):
		return "stays, and `/master` is 503"
	case why.Has(heartbeat.ReasonLate | heartbeat.ReasonMemory):
		return "keeps working"
	}
	return ""
}
