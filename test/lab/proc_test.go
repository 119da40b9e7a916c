//go:build linux

package lab

import (
	"os/exec"
	"slices"
	"testing"
	"time"
)

func TestClusterEndsOnlyItsOwnProcesses(t *testing.T) {
	ours, namesake := New(t), New(t)
	namesake.Name = ours.Name
	own, foreign := startCommand(t, ours), startCommand(t, namesake)

	if got := ours.Descendants(); !slices.Equal(got, []int{own}) {
		t.Errorf("Descendants = %v, want only %d", got, own)
	}

	ours.killAll()
	if Alive(own) {
		t.Error("the cluster's own process is alive, want it killed")
	}
	if !Alive(foreign) {
		t.Error("the process of another cluster with the same name was killed, want it alive")
	}
}

// startCommand starts a process with the environment that the command of an instance has, and returns its id.
func startCommand(t *testing.T, c *Cluster) int {
	t.Helper()
	cmd := exec.Command("sleep", "600")
	cmd.Env = append(c.environ(), "INTERLOK_HA_CLUSTER="+c.Name)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})

	// The environment shows in /proc only when the kernel has finished loading the program.
	pid := cmd.Process.Pid
	Wait(t, "the start of the command", time.Minute, func() bool { return slices.Contains(c.Descendants(), pid) })
	return pid
}
