//go:build linux

package e2e

import (
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// An instance that a shell has started is not the test's child. If it outlived the test, it would write into its
// state directory while that is being removed.
func TestLabEndsAnInstanceBehindAShell(t *testing.T) {
	t.Parallel()
	pid := 0
	t.Cleanup(func() { // This runs after the cleanup of the cluster.
		if lab.Alive(pid) {
			t.Errorf("the instance with the pid %d still runs", pid)
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	})
	c := lab.New(t, lab.Fast...)
	a := c.Run(lab.Run{Name: "a", Prefix: []string{"sh", "-c", `setsid "$@" & echo "detached $!"; wait`, "sh"}})
	pid, err := strconv.Atoi(strings.TrimPrefix(a.WaitLog("detached ", 1, soon).Raw, "detached "))
	if err != nil {
		t.Fatal(err)
	}
	c.Settled(soon)
}
