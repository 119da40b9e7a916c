package workload

import (
	"os"
	"os/exec"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// The keeper kills a daemon of the command, and the daemon's child, even if /proc hides both.
func TestHiddenProcessesAreKilled(t *testing.T) {
	system.Test(t)
	const inside = "TEST_PROC_IS_HIDDEN"
	if os.Getenv(inside) == "" {
		const hide = `mount -t proc -o hidepid=invisible,gid=65533 proc /proc &&
			exec setpriv --bounding-set=-sys_ptrace "$@"`
		if out, err := exec.Command("unshare", "-m", "sh", "-c", hide, "sh", "true").CombinedOutput(); err != nil {
			t.Skipf("cannot mount /proc with hidepid: %v %s", err, out)
		}
		cmd := exec.Command("unshare", "-m", "sh", "-c", hide, "sh", os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), inside+"=1")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	r, w := pipe(t)
	const daemon = `setsid setpriv --reuid=65534 sh -c 'sleep 30 & echo pid $!; echo pid $$; wait' & wait`
	p := begin(t, Config{Command: shell(daemon), Stdout: w}, hour())
	hidden := pids(t, r, 2)
	p.Kill()
	gone(t, hidden)
}

func TestOwnChildrenAllocatesNothing(t *testing.T) {
	var table procTable
	if n := testing.AllocsPerRun(20, func() { table.ownChildren(func(int) bool { return true }) }); n > 0 {
		t.Errorf("%v allocations for each list", n)
	}
}
