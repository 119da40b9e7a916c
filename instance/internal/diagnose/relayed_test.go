package diagnose

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

func TestSlaveReportsStuckWork(t *testing.T) {
	for _, code := range []string{admin.ProblemWorkflow, admin.ProblemInFlight} {
		master, slave := well(), well()
		asMaster(master)
		master.Lasting = []admin.Finding{{Code: code}}
		slave.View.Peers[0].Service = master.Service()
		if l := slave.Problems(); len(l) != 1 || l[0].Code != code {
			t.Errorf("the master has the problem %s, and its slave %v", code, l)
		}
	}
}

func TestStatementsOnTheMastersReport(t *testing.T) {
	reported := func(f *Facts) {
		f.OfMaster.Advice = []admin.Finding{{Code: admin.AdviceInDoubt, Text: "o-16 is in doubt"}}
		f.OfMaster.Problems = []admin.Finding{
			{Code: admin.ProblemInFlight, Text: "o-17 is stuck"},
			{Code: admin.ProblemSource, Text: "the broker is down"},
		}
	}
	announced := peerService("m", announce.ServiceInFlight)

	checkStatements(t, []statement{
		{"o-16 is in doubt", when{reported}, nil},
		{"the broker is down", when{reported}, nil},
		{"o-17 is stuck", when{reported, announced}, unless{peerService("m", 0)}},
		{"reports that messages stay unfinished", when{announced}, unless{reported}},
	})
}

// A rolling restart waits until each slave has no problem.
func TestMastersSourceIsNoProblemOfASlave(t *testing.T) {
	slave := well()
	slave.OfMaster.Problems = []admin.Finding{{Code: admin.ProblemSource, Text: "the broker is down"}}
	if got := slave.Status().Problems; len(got) > 0 {
		t.Errorf("the slave has the problems %v, want none", got)
	}
}

func TestUndeclaredWorkflowIsAProblemAtOnce(t *testing.T) {
	f := well()
	f.Undeclared = []admin.Finding{{Code: admin.ProblemUndeclared, Of: "orders", Text: "it may not publish"}}
	if got := f.Status().Problems; len(got) != 1 {
		t.Errorf("the status has the problems %v, want that of the workflow", got)
	}
}
