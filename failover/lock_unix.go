//go:build unix

package failover

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// noFollow is a set of flags for opening files in the state directory safely. The open fails on a symbolic
// link, and does not block on a named pipe.
const noFollow = unix.O_NOFOLLOW | unix.O_NONBLOCK

// lockDir locks a state directory through the lock file at the given path. On a read-only file system it
// locks the directory itself, which still keeps a second process out. The election decides later whether the
// instance can work without saving its state.
func lockDir(name string, wait time.Duration) (*os.File, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o600)
	if errors.Is(err, unix.EROFS) {
		f, err = os.Open(filepath.Dir(name))
	}
	if err != nil {
		return nil, fmt.Errorf("cannot lock the state directory: %w", err)
	}
	deadline := time.Now().Add(wait)
	for {
		isBusy, err := smallfile.TryLock(f)
		if err != nil {
			_ = f.Close()
			return nil, fmt.Errorf("cannot lock the state directory: %w", err)
		}
		if !isBusy {
			return f, nil
		}

		b, _ := io.ReadAll(io.NewSectionReader(f, 0, 32))
		pid, _ := strconv.Atoi(strings.TrimSpace(string(b)))
		// The lock file contains the pid of its owner. If the owner is dead, its helper process may still
		// hold the lock while it kills the workload. In that case, wait for the lock.
		dying := pid > 0 && errors.Is(unix.Kill(pid, 0), unix.ESRCH)
		if !dying || time.Now().After(deadline) {
			_ = f.Close()
			return nil, fmt.Errorf("%w (pid %d)", ErrRunning, pid)
		}
		time.Sleep(10 * time.Millisecond) // flock(2) cannot wait with a time limit
	}
}

// checkWritable returns an error if the permissions keep the current user from writing to a file or directory.
func checkWritable(name string) error {
	if err := unix.Faccessat(unix.AT_FDCWD, name, unix.W_OK, unix.AT_EACCESS); errors.Is(err, unix.EACCES) {
		return &os.PathError{Op: "write", Path: name, Err: err}
	}
	return nil
}
