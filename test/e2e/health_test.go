//go:build linux

package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// TestSlowStart has a command that needs longer than the checks that make a master
// hand over: it gets the time, and load balancers wait until a check has passed.
func TestSlowStart(t *testing.T) {
	t.Parallel()
	c := lab.New(t, append([]string{"failover.health.interval=50", "failover.health.failures=2"}, lab.Fast...)...)
	up := filepath.Join(c.Dir, "up")
	check := filepath.Join(c.Dir, "check") // a slave is always well
	if err := os.WriteFile(check, []byte("#!/bin/sh\nif \"$PROGRAM\" is-master -q; then test -e "+up+"; fi\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b"} {
		c.Run(lab.Run{Name: name, Command: c.Worker(), Trace: true, Set: []string{"failover.health.command=" + check}, Env: []string{"PROGRAM=" + lab.Binary()}})
	}
	m := c.Settled(soon)
	c.WaitSpans(1)
	m.WaitLog("Health check failed", 6, soon)
	if s := m.MustStatus(); s.Instance.State != admin.StateMaster || !s.Instance.Starting {
		t.Errorf("%+v, want a master that is starting", s.Instance)
	}
	if err := os.WriteFile(up, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	m.WaitStatus("passed a check", soon, func(s admin.Status) bool { return !s.Instance.Starting })
	if n := c.Promotions(); n != 1 {
		t.Errorf("%d promotions, want 1", n)
	}
}
