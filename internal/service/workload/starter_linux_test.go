package workload

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// TestForkElsewhere: a program whose disk does not answer holds up nobody but its own
// check. The garbage collector, which waits for a fork of this process, shows that.
func TestForkElsewhere(t *testing.T) {
	system.Test(t)
	program := filepath.Join(t.TempDir(), "check")
	if err := os.WriteFile(program, []byte("#!/bin/sh\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	// Whoever opens a file that another one has a lease on waits, for 45 s by default.
	f, err := os.OpenFile(program, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		t.Skip("this file system has no leases: ", err)
	}
	start := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	ended := make(chan error)
	go func() { ended <- Once(ctx, []string{program}, nil) }()
	for ctx.Err() == nil {
		runtime.GC()
	}
	if err := <-ended; err == nil || !strings.Contains(err.Error(), "deadline exceeded") {
		t.Errorf("a check whose program cannot be read: %v", err)
	}
	if took := time.Since(start); took > patient {
		t.Errorf("this process stood still for %v", took)
	}
}

// TestLateFork: a program that the starter could not start in time may start yet, so it is
// not started a second time.
func TestLateFork(t *testing.T) {
	system.Test(t)
	program := filepath.Join(t.TempDir(), "program")
	if err := os.WriteFile(program, []byte("#!/bin/sh\necho started\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(program)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		t.Skip("this file system has no leases: ", err)
	}
	r, w := pipe(t)
	_, err = startChild(child{Path: program, Args: []string{program}}, nil, w, nil)
	if err == nil {
		t.Error("no error, though the program did not start in time")
	}
	_, _ = w.Close(), f.Close() // now it can start
	if said, err := io.ReadAll(r); err != nil || strings.Count(string(said), "started") > 1 {
		t.Errorf("started more than once: %q, %v", said, err)
	}
	// The late starter was killed. Its successor starts here, because other tests count the new children.
	if err := Once(t.Context(), []string{"true"}, os.Environ()); err != nil {
		t.Errorf("the next program does not start: %v", err)
	}
}

// TestStarterPassesBytes: arguments and variables arrive as they are, also if they are not UTF-8, or more than a
// socket buffers. Of two variables with one name the last counts.
func TestStarterPassesBytes(t *testing.T) {
	system.Test(t)
	const latin1 = "caf\xe9"
	file, long := filepath.Join(t.TempDir(), "said"), strings.Repeat("x", 100_000)
	command := append(shell(`printf '%s|%s|%s|%s|%s' "$0" "$1" "${#4}" "$V" "$(grep -ac V=old /proc/$$/environ)" >`+file), latin1, "", long, long, long)
	if err := Once(t.Context(), command, []string{"PATH=" + os.Getenv("PATH"), "V=old", "V=" + latin1}); err != nil {
		t.Fatal(err)
	}
	if said, err := os.ReadFile(file); string(said) != latin1+"||100000|"+latin1+"|0" {
		t.Errorf("it got %q, %v", said, err)
	}
}

// TestStarterLost: what is started next has another starter.
func TestStarterLost(t *testing.T) {
	system.Test(t)
	was := func() int {
		children.Lock()
		defer children.Unlock()
		if starter.conn == nil {
			return 0
		}
		return starter.process.Pid
	}
	if err := Once(t.Context(), []string{"true"}, os.Environ()); err != nil {
		t.Fatal(err)
	}
	first := was()
	fd := pidfd(t, first)
	_ = unix.Kill(first, unix.SIGKILL)
	gone(t, []int{fd})
	if err := Once(t.Context(), []string{"true"}, os.Environ()); err != nil || was() == first || was() == 0 {
		t.Errorf("started by %d, after %d: %v", was(), first, err)
	}
}

// TestNotify: what a notification leaves in the background goes on, unless it is late.
func TestNotify(t *testing.T) {
	system.Test(t)
	for script, lives := range map[string]bool{"exit 0": true, "sleep 60": false} {
		file := filepath.Join(t.TempDir(), "pid")
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		if lives {
			ctx = t.Context()
		}
		err := Notify(ctx, NotifyTimeout, shell("sleep 60 >/dev/null 2>&1 & echo $! >"+file+"; "+script), os.Environ())
		cancel()
		if (err == nil) != lives {
			t.Errorf("%s: %v", script, err)
		}
		b, _ := os.ReadFile(file)
		pid := number([]byte(strings.TrimSpace(string(b))))
		var table procTable
		if p, ok := table.read(pid); pid == 0 || (ok && !p.dead()) != lives {
			t.Errorf("%s: what it left in the background is %d, %+v", script, pid, p)
		}
		_ = unix.Kill(pid, unix.SIGKILL)
	}
}

func TestNotifyKillsTheCommandItselfWhenItsContextEnds(t *testing.T) {
	started := filepath.Join(t.TempDir(), "started")
	if err := unix.Mkfifo(started, 0o600); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- Notify(ctx, time.Hour, shell("echo $$ >"+started+"; exec sleep 60"), os.Environ()) }()

	line, err := os.ReadFile(started)
	if err != nil {
		t.Fatal(err)
	}
	cancel()
	<-result

	pid := number(bytes.TrimSpace(line))
	var table procTable
	if p, exists := table.read(pid); pid == 0 || (exists && !p.dead()) {
		t.Errorf("the command with the process id %d still runs, want it killed", pid)
	}
}
