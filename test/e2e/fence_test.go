//go:build linux

package e2e

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// TestFence has failover.fence.command fail first. The work of the next master waits until it
// succeeds; after a master that resigned, or is proved dead, it does not run.
func TestFence(t *testing.T) {
	t.Parallel()
	c := lab.New(t, "failover.quorum=2", "failover.delay=200", "failover.retries=8")
	script, told, allowed := c.Dir+"/fence", c.Dir+"/told", c.Dir+"/allowed"
	if err := os.WriteFile(script, []byte("#!/bin/sh\necho \"$@\" >>"+told+"\ntest -e "+allowed+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	set := []string{"failover.fence.command=" + script + " -o off"}
	for _, name := range []string{"a", "b", "c"} {
		c.Run(lab.Run{Name: name, Set: set, Command: c.Worker()})
	}
	m := c.Settled(soon)
	c.WaitSpans(1)
	c.Do("switchover", "--no-wait", "--instance", m.Name)
	m = c.Settled(soon)
	c.WaitSpans(2)
	m.KillHard()
	dead := m.Name
	m = c.Settled(soon, c.Others(m)...)
	c.Run(lab.Run{Name: dead, Set: set, Command: c.Worker()}).WaitState(admin.StateSlave, soon)
	spans := len(c.WaitSpans(3))
	if b, err := os.ReadFile(told); err == nil {
		t.Fatalf("fenced, though the last master had resigned or was dead: %s", b)
	}

	keeper := m.Keeper() // frozen with the instance, it cannot prove anything
	m.FreezeWith(keeper)
	failsTwice := func() {
		t.Helper()
		_ = os.Remove(told)
		lab.Wait(t, "the fence command has failed twice", 2*soon, func() bool {
			b, _ := os.ReadFile(told)
			return strings.Count(string(b), "-o off "+m.Name+" 127.0.0.1\n") >= 2
		})
	}
	failsTwice()
	// Neither a hand-over nor a restart of the waiting master skips the fence.
	waiting := c.Settled(soon, c.Others(m)...)
	c.Do("switchover", "--no-wait", "--instance", waiting.Name)
	failsTwice()
	for _, i := range c.Others(m) {
		i.KillHard()
		c.Run(lab.Run{Name: i.Name, Set: set, Command: c.Worker()})
	}
	failsTwice()
	if n := len(c.Spans()); n != spans {
		t.Errorf("%d commands ran before the last master was fenced, want %d", n, spans)
	}
	if err := os.WriteFile(allowed, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c.WaitSpans(spans + 1)
	_ = syscall.Kill(keeper, syscall.SIGCONT)
	m.Signal(syscall.SIGCONT)
}

// TestFailback: the preferred machine gets mastership back once it has been ready for a while.
// While it is off the others do not hand over to each other.
func TestFailback(t *testing.T) {
	t.Parallel()
	c := lab.New(t, "failover.delay=1000", "failover.failback=3s")
	b := c.Run(lab.Run{Name: "b", Set: []string{"failover.slave.position=2"}})
	b.WaitState(admin.StateMaster, soon)
	c.Run(lab.Run{Name: "c"}).WaitState(admin.StateSlave, soon)
	lab.Never(t, "a hand-over", 6*time.Second, func() bool { return b.MustStatus().Instance.State != admin.StateMaster })
	start := time.Now()
	a := c.Run(lab.Run{Name: "a", Set: []string{"failover.slave.position=1"}})
	a.WaitState(admin.StateMaster, soon)
	if took := time.Since(start); took < 3*time.Second {
		t.Errorf("it took over after %v", took)
	}
	lab.Never(t, "another change", 4*time.Second, func() bool { return a.MustStatus().Instance.State != admin.StateMaster })
}
