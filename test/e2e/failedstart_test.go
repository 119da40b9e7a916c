//go:build linux

package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

func TestFailedStartIsReportedEverywhereUntilItIsAcknowledged(t *testing.T) {
	t.Parallel()
	c := lab.New(t, "failover.delay=200", "failover.retries=10", "failover.workload.restart=no")
	service := []string{"sh", "-c", `test ! -e "$0/$INTERLOK_HA_INSTANCE.broken" && exec sleep 3600`, c.Dir}
	if err := os.WriteFile(filepath.Join(c.Dir, "b.broken"), nil, 0o600); err != nil {
		t.Fatal(err)
	}

	a := c.Start("a", service...)
	c.Settled(time.Minute)
	b := c.Start("b", service...)
	a.WaitStatus("b is in sync", time.Minute, func(s admin.Status) bool { return len(s.Cache.InSync) == 1 })

	// The instance b exits with its service, perhaps before the command has seen it as master.
	c.CLI("switchover", "--no-wait", "--socket", c.Socket("a"))
	b.Exit(time.Minute)
	c.Settled(time.Minute)
	b = c.Start("b", service...)

	namesB := func(s admin.Status) bool {
		isAboutB := func(f admin.Finding) bool {
			return f.Code == finding.StartFailed && strings.Contains(f.Text, `"b"`)
		}
		return slices.ContainsFunc(s.Advice, isAboutB)
	}
	for _, i := range []*lab.Instance{a, b} {
		i.WaitStatus("advice names b", time.Minute, namesB)
	}

	c.Do("acknowledge", "--socket", c.Socket("a"))
	if !namesB(a.MustStatus()) {
		t.Error("acknowledge on a has cleared the advice, want that only on b")
	}

	c.Do("acknowledge", "--socket", c.Socket("b"))
	for _, i := range []*lab.Instance{a, b} {
		i.WaitStatus("the advice has ended", time.Minute, func(s admin.Status) bool { return !namesB(s) })
	}
}

func TestSwitchoverFailsIfTheServiceNeverWorksOnTheSuccessor(t *testing.T) {
	t.Parallel()
	c := lab.New(t, "failover.delay=200", "failover.retries=10", "failover.health.on=master",
		"failover.health.start=2s", "failover.health.interval=200ms",
		"failover.key="+strings.Repeat("B", 42)+"A=")
	check := filepath.Join(c.Dir, "check")
	script := "#!/bin/sh\n[ $INTERLOK_HA_INSTANCE = a ] || { echo no backend; exit 1; }\n"
	if err := os.WriteFile(check, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}

	start := func(name string) *lab.Instance {
		set := []string{"failover.health.command=" + check}
		return c.Run(lab.Run{Name: name, Set: set, Command: []string{"sleep", "3600"}})
	}
	a := start("a")
	c.Settled(time.Minute)
	start("b")
	a.WaitStatus("b is in sync", time.Minute, func(s admin.Status) bool { return len(s.Cache.InSync) == 1 })

	// The successor itself gets the order, and so has to watch its own service.
	got := c.CLI("switchover", "--socket", c.Socket("b"))
	if got.Code != 1 || !strings.Contains(got.Stderr, "the service has failed to start on b") {
		t.Errorf("switchover exits with %d and prints %q, want 1 and the failed start", got.Code, got.Stderr)
	}
}
