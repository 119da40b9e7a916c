package workload

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// The test uses ptrace to keep a killed process from exiting, which imitates a hanging mount.
func TestProcessThatOutlivesItsKillIsReported(t *testing.T) {
	p := begin(t, Config{Command: []string{"/bin/sleep", "1000"}}, hour())
	<-p.Started()

	runtime.LockOSThread() // Only the thread that traces a process can release it.
	defer runtime.UnlockOSThread()
	_, _, errno := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_SEIZE, uintptr(p.Pid()), 0, unix.PTRACE_O_TRACEEXIT, 0, 0)
	if errno != 0 {
		t.Fatal(errno)
	}
	if p.Unkillable() {
		t.Error("the process counts as unkillable before its kill")
	}

	p.Kill()
	for deadline := time.Now().Add(patient); !p.Unkillable() && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
	}
	if !p.Unkillable() {
		t.Error("the process does not count as unkillable after its kill")
	}

	if err := unix.PtraceDetach(p.Pid()); err != nil {
		t.Fatal(err)
	}
	finish(t, p)
	if p.Unkillable() {
		t.Error("the process counts as unkillable after its end")
	}
}

// A plain folder imitates a cgroup whose container does not end.
func TestContainerThatOutlivesItsKillIsReported(t *testing.T) { synctest.Test(t, outliveTheKill) }

func outliveTheKill(t *testing.T) {
	dir := t.TempDir()
	events := filepath.Join(dir, "cgroup.events")
	if err := os.WriteFile(events, []byte("populated 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	p := &Process{cfg: Config{Cgroup: Cgroup{Dir: t.TempDir(), Twin: dir}}}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		p.endCgroup()
	}()

	for deadline := time.Now().Add(patient); !p.Unkillable() && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
	}
	if !p.Unkillable() {
		t.Error("the container does not count as unkillable after its kill")
	}

	if err := os.WriteFile(events, []byte("populated 0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	<-ended
}
