//go:build linux

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// A kill at the stop timeout is still shown after a restart of the instance, until it is acknowledged.
func TestKillAtStopTimeoutIsShown(t *testing.T) {
	t.Parallel()
	const patience = 30 * time.Second
	c := lab.New(t, "failover.workload.stop.timeout=100", "failover.delay=100", "failover.retries=20")
	ready := filepath.Join(c.Dir, "ready")
	a := c.Start("a", "sh", "-c", "trap '' TERM; : >"+ready+"; exec sleep 600")
	lab.Wait(t, "the command ignores SIGTERM", patience, func() bool { _, err := os.Stat(ready); return err == nil })
	a.Signal(syscall.SIGTERM)
	a.Exit(patience)
	a.WaitLog("in time; raise failover.workload.stop.timeout", 1, patience)
	c.Start("a").WaitState(admin.StateMaster, patience)
	shows := func(subcommand string) bool {
		out := c.Do(subcommand, "--cluster", c.Name, "--instance", "a")
		return strings.Contains(out, "had not stopped after 100ms")
	}
	if status, history := shows("status"), shows("history"); !status || !history {
		t.Errorf("the kill is in the status: %v, and in the history: %v", status, history)
	}
	if shows("acknowledge") || shows("status") {
		t.Error("the problem outlasts its acknowledgement")
	}
}
