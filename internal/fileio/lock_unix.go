//go:build unix

package fileio

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Lock tries to open and lock a file. It returns an error if another process holds the lock. A file that
// cannot be opened is not an error: the result is nil, nil, and the caller continues without a lock.
func Lock(name string) (f *os.File, err error) {
	if f, err = os.OpenFile(name, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o600); err != nil {
		return nil, nil
	}
	if err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); !errors.Is(err, unix.EWOULDBLOCK) {
		return f, nil
	}
	return nil, errors.Join(err, f.Close())
}
