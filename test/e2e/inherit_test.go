//go:build linux

package e2e

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// Without a quorum, an unpublished message is to be repeated unless the new master has missed the end of the last term.
func TestAdviceWithoutQuorum(t *testing.T) {
	t.Parallel()
	if isCommand() {
		p := openProfiler(t)
		_, _, _ = p.Workflow("orders").Begin(t.Context(), "left")
		_ = p.Workflow("orders", profiler.Once()).Do(t.Context(), "last", succeed)
		os.Exit(0)
	}

	t.Run("elections", func(t *testing.T) {
		checkAdvice(t, lab.New(t, "failover.delay=100", "failover.retries=30"))
	})
	t.Run("positions", func(t *testing.T) {
		checkAdvice(t, lab.NewPings(t, false, append([]string{patient}, pings...)...))
	})
}

func checkAdvice(t *testing.T, c *lab.Cluster) {
	a, passed := startAsCommand(t, c, "a")
	passed()
	want := func(when, name string, i *lab.Instance, todo string) {
		t.Helper()
		i.WaitState(admin.StateMaster, soon)
		for _, args := range [][]string{{"cache", "in-flight"}, {"messages", "ls"}} {
			out := c.Do(append(args, "-o", "json", "--cluster", c.Name, "--instance", name)...)
			if !strings.Contains(out, `"`+todo+`"`) {
				t.Errorf("%s: want %s, but %v prints %s", when, todo, args, out)
			}
		}
	}
	join := func(name string, master *lab.Instance) *lab.Instance {
		i := c.Start(name)
		i.WaitState(admin.StateSlave, soon)
		master.WaitStatus("the slave is in sync", soon, func(s admin.Status) bool { return len(s.Cache.InSync) == 1 })
		return i
	}
	stop := func(i *lab.Instance) {
		i.Signal(syscall.SIGTERM)
		i.Exit(soon)
	}
	b := join("b", a)
	a.FreezeWith()
	want("after silence", "b", b, admin.TodoRepeat)
	a.KillHard()
	d := join("d", b)
	stop(b)
	want("after a hand-over", "d", d, admin.TodoRepeat)
	stop(d)
	d = c.Start("d")
	want("after a restart without its peers", "d", d, admin.TodoCheck)
	stop(join("b", d))
	d.KillHard()
	b = c.Start("b")
	want("after an absence", "b", b, admin.TodoCheck)
	if b.MustStatus().Cache.Lost == "" {
		t.Error("the status does not show the possible loss")
	}
}
