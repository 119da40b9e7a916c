//go:build unix

package fileio

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// Lock tries to open and lock a file. It returns an error if another process holds the lock. A file that
// cannot be opened is not an error: the result is nil, nil, and the caller continues without a lock.
func Lock(name string) (f *os.File, err error) {
	if f, err = os.OpenFile(name, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o600); err != nil {
		return nil, nil
	}
	if isBusy, _ := smallfile.TryLock(f); isBusy { // A file system without locks is no error either.
		return nil, errors.Join(unix.EWOULDBLOCK, f.Close())
	}
	return f, nil
}
