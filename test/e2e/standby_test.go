//go:build linux

package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

const warm = "failover.workload.standby=warm"

// slowWorker is a worker that needs so many seconds before it can work, as a
// script would have it that waits for mastership.
func slowWorker(c *lab.Cluster, seconds string) []string {
	script := `sleep "$0"; vars=$("$1" wait) || exit; eval "$vars"; shift; exec "$@"`
	return append([]string{"sh", "-c", script, seconds, lab.Binary()}, c.Worker()...)
}

func waits(t *testing.T, all ...*lab.Instance) {
	t.Helper()
	for _, i := range all {
		i.WaitStatus("its command is in standby", 20*time.Second, func(s admin.Status) bool { return s.Workload.State == "standby" })
	}
}

// TestWarmStandby kills the master of a service that needs 4 s to start: another
// one, which has started long ago, goes on at once.
func TestWarmStandby(t *testing.T) {
	t.Parallel()
	c := lab.New(t, warm)
	for _, name := range []string{"a", "b", "c"} {
		c.Start(name, slowWorker(c, "4")...)
	}
	m := c.Settled(20 * time.Second)
	c.WaitSpans(1)
	waits(t, c.Others(m)...)
	for _, o := range c.Others(m) {
		c.Hears(o, m)
		o.WaitStatus("has a whole copy", soon, func(s admin.Status) bool { return s.Cache.Copy != nil && s.Cache.CopyingPercent == nil })
	}
	killed := boottime.Now()
	m.KillHard()
	took := c.WaitSpans(2)[1].From - killed
	t.Logf("the next command worked after %v", took)
	most := 4 * time.Second // else it was started only then
	if lab.Full() {
		most = 500 * time.Millisecond
	}
	if took >= most {
		t.Errorf("the next command worked after %v, want less than %v", took, most)
	}
	c.NoOverlap()
}

// TestWarmStandbyNeverTwo has masters killed, frozen and replaced, in any order:
// never do two commands work at once.
func TestWarmStandbyNeverTwo(t *testing.T) {
	t.Parallel()
	c := lab.New(t, append([]string{warm, "failover.workload.restart.delay=50"}, lab.Fast...)...)
	for _, name := range []string{"a", "b", "c"} {
		c.Start(name, slowWorker(c, "0.1")...)
	}
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	for n := range count(6, 60) {
		m := c.Settled(20 * time.Second)
		c.WaitSpans(1)
		if rnd.IntN(2) == 0 { // else while they start
			waits(t, c.Others(m)...)
		}
		switch what := []string{"kill", "freeze", "switchover"}[(n+rnd.IntN(2))%3]; what {
		case "kill":
			m.KillHard()
			c.Start(m.Name, slowWorker(c, "0.1")...)
		case "freeze":
			m.Signal(syscall.SIGSTOP)
			c.Settled(20*time.Second, c.Others(m)...)
			m.Signal(syscall.SIGCONT)
		case "switchover":
			c.CLI("switchover", "--no-wait", "--instance", m.Name) // it may be refused, as long as no slave is ready
		}
		at := boottime.Now()
		lab.Wait(t, "a command works", 20*time.Second, func() bool {
			s := c.Spans()
			return s[len(s)-1].To > at
		})
	}
	c.NoOverlap()
}

// TestWait calls wait where it has no business: it fails at once, in a way that
// ends the shell that evaluates it.
func TestWait(t *testing.T) {
	t.Parallel()
	c := lab.New(t, lab.Fast...)
	out := filepath.Join(c.Dir, "out")
	a := c.Start("a", "sh", "-c", `eval "$("$1" wait)"; "$1" wait -o json >"$0.new"; mv "$0.new" "$0"; exec sleep 1000`, out, lab.Binary())
	a.WaitState(admin.StateMaster, soon)
	// In cold standby COMMAND may work as soon as it runs.
	lab.Wait(t, "the command goes on", soon, func() bool { _, err := os.Stat(out); return err == nil })
	b, err := os.ReadFile(out)
	if want := `"INTERLOK_HA_EPOCH": "0000000000000000000`; err != nil || !strings.Contains(string(b), want) {
		t.Errorf("wait -o json: %s, %v; want %s in it", b, err, want)
	}
	for _, tt := range []struct {
		name   string
		socket string
		code   int
	}{
		{"outside of COMMAND", "", 2},
		{"outside, with its environment", c.Socket("a"), 1},
		{"no instance", c.Socket("nobody"), 3},
	} {
		cmd := exec.Command("sh", "-c", `"$0" wait; echo "exit $?"; eval "$("$0" wait)"; echo "went on"`, lab.Binary())
		cmd.Env = append(os.Environ(), "INTERLOK_HA_SOCKET="+tt.socket)
		out, _ := cmd.Output()
		if want := fmt.Sprintf("exit 1\nexit %d\n", tt.code); string(out) != want {
			t.Errorf("%s: %q, want %q", tt.name, out, want)
		}
	}
}
