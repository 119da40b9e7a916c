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

// patient sets a long socket timeout, so that a busy machine does not break a test of a takeover. Under protocol 3.3,
// a successor trusts its copy of the cache only if it has heard from the master recently. With the default timeout, a
// stall of 100 ms can end that trust, and the successor then reports a possible loss.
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
