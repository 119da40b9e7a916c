package diagnose

import (
	_ "embed"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/test/manual"
)

// adviceSection is the Markdown that follows the table of problems. Its links are relative to docs/reference.
//
//go:embed testdata/advice.txt
var adviceSection string

func TestReference(t *testing.T) {
	page := "# Problems\n\n" +
		"`interlok-ha status` shows each problem as an [alarm](../monitor.md#read-an-alarm). A terminal shows the " +
		"problem's code in brackets, and `status -o json` lists the codes under `problems`. Each code is also a " +
		"series of the metric `interlok_ha_problem`. The [glossary](../concepts.md#glossary) explains terms such as " +
		"lease, candidate and protocol 3.3. If you have a symptom and no code, begin with " +
		"[troubleshooting](../recover.md#other-symptoms).\n" +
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
		"An instance that is not ready to run the service sends the reason with its heartbeats. `status` therefore " +
		"shows the reasons of all instances (`unready` in JSON). In protocol 3.3, it shows only the local instance's " +
		"reasons. A slave answers `/readyz` with 503 for every reason in this table.\n" +
		manual.Header("reason", "meaning", "such a slave takes over", "a switchover to it", "such a master")
	for i, r := range reasons {
		why := announce.Reasons(1) << i
		switchover := "fails"
		if why.Has(announce.Passing | announce.ReasonLate) {
			switchover = "waits"
		}
		page += manual.Row(manual.Code(r.code), r.text, effectOnSlave(why), switchover, effectOnMaster(why))
	}
	page += "\nWhere the table says that a switchover waits, the chosen slave must become ready within " +
		"`failover.workload.stop.timeout`. If that slave does not answer, or has the reason `late`, the switchover " +
		"waits only a moment. If the slave is not ready in time, the master keeps working, and `switchover` exits " +
		"with 1.\n\n" +
		"Some reasons need more explanation:\n\n" +
		"- `late` means that the instance's process was paused briefly. The reason clears after one heartbeat " +
		"interval (`failover.delay`).\n" +
		"- `disk` means that a test write has failed or taken over 7 s. The instance tests its disk every 10 s. A " +
		"master with this reason hands over only if the other instances have a quorum without its vote.\n" +
		"- `memory` means that less than 2 % of memory and swap is left.\n\n" +
		"You may also see these reasons:\n\n" +
		"- `joining` means that the instance's vote does not count yet. The vote counts once the instance has run " +
		"for the length of a lease, and the master has recorded it as a voter. Only the instance itself shows this " +
		"reason.\n" +
		"- `lacking` is shown instead of `command` if a candidate lacks a command, unit or floating address that " +
		"[the others have](cluster.md#the-same-service-everywhere). Unlike the other reasons, `lacking` lets " +
		"`/readyz` answer 200, so that you can change the service on one machine at a time.\n"
	manual.Generated(t, "docs/reference/problems.md", page)
}

func effectOnSlave(why announce.Reasons) string {
	switch {
	case why.Has(announce.Barring):
		return "never"
	case why.Has(announce.Hindering):
		return "as the last resort"
	}
	return "if no ready slave can"
}

func effectOnMaster(why announce.Reasons) string {
	switch {
	case why.Has(announce.ReasonDrained | announce.ReasonPaused | announce.ReasonHealth):
		return "hands over, and `/master` is 503"
	case why.Has(HandOverReasons):
		return "hands over if another instance is ready"
	case why.Has(NotWorking):
		return "stays master, and `/master` is 503"
	case why.Has(announce.ReasonLate | announce.ReasonMemory):
		return "keeps working"
	}
	return ""
}
