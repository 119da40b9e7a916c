package workload

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// newCheck returns a function that runs the health command once. The function must not be called again
// before it has returned.
func newCheck(cfg HealthConfig) (func(context.Context) error, error) {
	path, err := Config{Command: cfg.Command, Dir: cfg.Dir}.resolve()
	if err != nil {
		return nil, err
	}
	run := rand.Text()
	cfg.Env = append(slices.Clone(cfg.Env), runVariable+"="+run)
	left := newSweeper(run, 0)
	return func(ctx context.Context) error { return check(ctx, cfg, path, left) }, nil
}

// outputSize is how many bytes of a health command's output are kept, to be logged if the command fails.
const outputSize = 4 << 10

// check executes a health or notification command until it exits or ctx ends, and then kills any processes that it left
// behind. With cfg.leave set, a command that exits in time may leave processes running under its guard.
func check(ctx context.Context, cfg HealthConfig, path string, left *sweeper) error {
	// Stay on this thread, because the kernel sends the parent-death signal when the thread that forked
	// the command ends.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	read, write, err := os.Pipe()
	if err != nil {
		return err
	}
	command := child{Path: path, Dir: cfg.Dir, Args: cfg.Command, Env: cfg.Env}
	var process *os.Process
	var guard *os.File
	if cfg.leave {
		process, guard, err = startGuard(command, write)
	} else {
		command.Session = true
		command.Death = unix.SIGKILL
		process, err = startChild(command, nil, write, write)
	}
	_ = write.Close()
	if err != nil {
		_ = read.Close()
		return startError(cfg.Command[0], err)
	}
	var output []byte // first outputSize bytes that the command wrote
	said := make(chan struct{})
	go func() {
		defer close(said)
		output, _ = io.ReadAll(io.LimitReader(read, outputSize))
		_, _ = io.Copy(io.Discard, read) // Read and discard the rest, because a full pipe would block the processes that write to it.
		_ = read.Close()
	}()
	pid := process.Pid
	left.check = pid
	left.born = startOf(pid)
	sweep := sync.OnceFunc(func() { left.sweep(func(int) {}) })
	inTime := context.AfterFunc(ctx, sweep)
	if cfg.leave {
		err = awaitGuarded(guard)
		defer func() { go releaseGuard(process, guard) }()
	} else {
		// WNOWAIT leaves the ended process a zombie. Until it is reaped, the kernel gives its process id
		// and session id to no other process.
		for unix.Waitid(unix.P_PID, pid, nil, unix.WEXITED|unix.WNOWAIT, nil) == unix.EINTR {
		}
	}
	timedOut := !inTime()
	if timedOut || !cfg.leave || errors.Is(err, errGuardLost) {
		sweep() // if it runs already, this call waits for its end
	}
	if !cfg.leave {
		err = reapChild(process)
	}
	switch errno, isStartError := errors.AsType[unix.Errno](err); {
	case timedOut:
		err = ctx.Err()
	case err == nil:
		return nil
	case isStartError:
		return startError(cfg.Command[0], errno)
	case CheckInterpreter(path) != nil: // A helper process or env(1) has run in place of the script.
		return startError(cfg.Command[0], unix.ENOENT)
	}
	_ = read.SetReadDeadline(time.Now().Add(time.Second))
	<-said
	text := ""
	if kept := bytes.TrimSpace(output); len(kept) > 0 {
		text = fmt.Sprintf(": %.200q", kept)
	}
	return fmt.Errorf("command %q: %w%s", cfg.Command[0], err, text)
}

// reapChild waits for a process of startChild, and returns an error unless it has succeeded.
func reapChild(process *os.Process) error {
	defer forget(process.Pid)
	state, err := process.Wait()
	if err == nil && !state.Success() {
		return &exec.ExitError{ProcessState: state}
	}
	return err
}
