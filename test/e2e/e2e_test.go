//go:build linux

package e2e

import (
	"os"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == webVerb {
		web(os.Args[2])
	}
	os.Exit(lab.Main(m, system.Wanted()))
}

// soon bounds what should happen at once, on a machine that is busy.
const soon = time.Minute

// patient is the socket timeout for tests whose successor has to trust its copy of the cache. Without a quorum, it does
// so only if its last contact with the master was a fraction of that timeout ago. With the default, a stall of 60 ms
// can be too long. After a crash it then waits for a lease, and after a handover it reports a possible loss.
const patient = "failover.cache.socket.timeout=2000"

// count is small by default and full with -full.
func count(small, full int) int {
	if lab.Full() {
		return full
	}
	return small
}

func names(list []*lab.Instance) (n []string) {
	for _, i := range list {
		n = append(n, i.Name)
	}
	return n
}
