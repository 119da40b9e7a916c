package earlykeeper_test

import (
	"context"
	"encoding/binary"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/service/earlykeeper"
)

// Whatever can open a file or read a variable imports package os, so no such package may be initialised in the keeper.
func TestKeeperRunsBeforePackageOS(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=none")
	cmd.Env = []string{earlykeeper.Variable + "=1", "GODEBUG=inittrace=1"}
	trace, _ := cmd.CombinedOutput()
	initialised := func(pkg string) bool { return strings.Contains(string(trace), "init "+pkg+" @") }
	if cmd.ProcessState.ExitCode() != 2 || !initialised("syscall") || initialised("os") {
		t.Errorf("the keeper without its files ended with %v:\n%s", cmd.ProcessState, trace)
	}
}

// The cache shuts its listener down when the machine's address changes. The keeper must still notice a new instance.
func TestKeeperEndsForANewInstanceAfterAMove(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	opened := func(f *os.File, err error) *os.File {
		t.Helper()
		check(err)
		t.Cleanup(func() { _ = f.Close() })
		return f
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()

	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(err)
	listener := opened(l.File())
	check(l.Close())
	check(unix.Shutdown(int(listener.Fd()), unix.SHUT_RD))

	// The pipe also stands in for the pidfd: once it is closed it is readable, like that of a dead instance.
	order, w, err := os.Pipe()
	order = opened(order, err)
	_, err = w.Write(binary.BigEndian.AppendUint64(make([]byte, earlykeeper.OrderSize-8), uint64(time.Hour)))
	check(err)
	check(w.Close())

	path := filepath.Join(t.TempDir(), "lock")
	lock, successor := opened(os.Create(path)), opened(os.Create(path))
	check(unix.Flock(int(lock.Fd()), unix.LOCK_EX))
	keeper := exec.CommandContext(ctx, "/proc/self/exe", "-test.run=none")
	keeper.Env, keeper.ExtraFiles = []string{earlykeeper.Variable + "=1"}, []*os.File{order, listener, order, lock}
	check(keeper.Start())
	check(lock.Close())

	check(unix.Flock(int(successor.Fd()), unix.LOCK_EX)) // This waits until the keeper has released the lock.
	_, err = successor.WriteString("1\n")
	check(err)
	if err := keeper.Wait(); err != nil {
		t.Errorf("the keeper did not end for the new instance: %v", err)
	}
}
