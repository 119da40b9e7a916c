package diagnose

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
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
