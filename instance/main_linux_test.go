package instance

import (
	"os"
	"os/signal"
	"testing"

	"github.com/interlok-ha/interlok-ha/workload"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "keeper" { // a keeper is this binary
		os.Exit(workload.KeeperMain(os.Args[2:], os.Environ()))
	}
	signal.Reset()
	os.Exit(m.Run())
}
