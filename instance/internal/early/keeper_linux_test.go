package early_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/instance/internal/early"
)

// Whatever can open a file or read a variable imports package os, so no such package may be initialised in the keeper.
func TestKeeperRunsBeforePackageOS(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=none")
	cmd.Env = []string{early.Variable + "=1", "GODEBUG=inittrace=1"}
	trace, _ := cmd.CombinedOutput()
	initialised := func(pkg string) bool { return strings.Contains(string(trace), "init "+pkg+" @") }
	if cmd.ProcessState.ExitCode() != 2 || !initialised("syscall") || initialised("os") {
		t.Errorf("the keeper without its files ended with %v:\n%s", cmd.ProcessState, trace)
	}
}
