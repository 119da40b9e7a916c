//go:build unix

package smallfile

import (
	"errors"
	"os"
	"syscall"
)

// TryLock locks an open file or directory exclusively, until it is closed in all processes that have inherited it. It
// does not wait: isBusy says that another holder has a lock. err is any other failure.
func TryLock(f *os.File) (isBusy bool, err error) { return tryFlock(f, syscall.LOCK_EX) }

// IsLocked reports whether another holder has the exclusive lock of a file. If not, f has a shared lock until it is
// closed, so two such checks do not disturb each other.
func IsLocked(f *os.File) bool {
	isBusy, _ := tryFlock(f, syscall.LOCK_SH) // Nobody holds a lock where locking fails.
	return isBusy
}

func tryFlock(f *os.File, mode int) (isBusy bool, err error) {
	err = syscall.Flock(int(f.Fd()), mode|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return true, nil
	}
	return false, err
}
