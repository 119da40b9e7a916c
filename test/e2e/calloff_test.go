//go:build linux

package e2e

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// slowToStop is a service that notes its phase in the file "phase". Its stop lasts until that file is removed.
const slowToStop = `cd "$0"; trap 'printf stopping >phase; while [ -e phase ]; do sleep 0.05; done; exit 0' TERM
printf working >phase; sleep 3600 & wait`

// pairThatStopsSlowly starts the master a and its slave b, and returns the path of the file "phase" of a's service.
func pairThatStopsSlowly(t *testing.T) (c *lab.Cluster, a, b *lab.Instance, phase string) {
	c = lab.New(t, "failover.delay=200", "failover.retries=10", "failover.workload.stop.timeout=1m")
	phase = filepath.Join(c.Dir, "phase")
	a = c.Start("a", "sh", "-c", slowToStop, c.Dir)
	waitFile(t, phase, "working")

	b = c.Start("b", "sleep", "3600")
	c.Settled(soon)
	c.Hears(b, a)
	a.WaitStatus("b is in sync", soon, func(s admin.Status) bool { return len(s.Cache.InSync) == 1 })
	return c, a, b, phase
}

func TestDrainIsUndoneIfTheSuccessorIsLostAsTheStopEnds(t *testing.T) {
	t.Parallel()
	c, a, b, phase := pairThatStopsSlowly(t)

	answer := make(chan lab.Answer, 1)
	go func() { answer <- c.CLI("drain", "--socket", c.Socket("a")) }()
	waitFile(t, phase, "stopping")
	b.KillHard()
	if err := os.Remove(phase); err != nil {
		t.Fatal(err)
	}

	refused(t, <-answer, "the drain is undone: b has stopped or fallen silent")
	a.WaitState(admin.StateMaster, soon)
}

// onTerminal starts a subcommand on a new terminal. The function shown waits for its end, and returns its output.
func onTerminal(t *testing.T, args ...string) (typed *os.File, shown func() string) {
	typed, prefix := terminal(t, `exec env --default-signal=INT "$@" >&2`)
	cmd := exec.CommandContext(t.Context(), prefix[0], slices.Concat(prefix[1:], []string{lab.Binary()}, args)...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	return typed, func() string {
		_ = cmd.Wait()               // The output shows a failure.
		text, _ := io.ReadAll(typed) // A terminal reports its end as an error.
		return string(text)
	}
}

func TestInterruptedDrainSaysThatItStays(t *testing.T) {
	t.Parallel()
	c, a, _, phase := pairThatStopsSlowly(t)

	typed, shown := onTerminal(t, "drain", "--socket", c.Socket("a"))
	waitFile(t, phase, "stopping")
	if _, err := typed.WriteString("\x03"); err != nil {
		t.Fatal(err)
	}
	if got := shown(); !strings.Contains(got, "a stays drained") || strings.Contains(got, "--cancel") {
		t.Errorf("Ctrl-C prints %q, want that a stays drained, and no advice to call the drain off", got)
	}

	if err := os.Remove(phase); err != nil {
		t.Fatal(err)
	}
	a.WaitState(admin.StateDrained, soon)
}

func TestSwitchoverOnATerminal(t *testing.T) {
	t.Parallel()
	c, _, b, phase := pairThatStopsSlowly(t)

	typed, shown := onTerminal(t, "switchover", "--socket", c.Socket("a"))
	waitFile(t, phase, "stopping")
	if _, err := typed.WriteString("\x03"); err != nil {
		t.Fatal(err)
	}
	if got := shown(); !strings.Contains(got, "the handover goes on") || !strings.Contains(got, "--cancel") {
		t.Errorf("Ctrl-C prints %q, want that the handover goes on, and how to call it off", got)
	}

	if err := os.Remove(phase); err != nil {
		t.Fatal(err)
	}
	b.WaitState(admin.StateMaster, soon)
	c.Settled(soon)
}
