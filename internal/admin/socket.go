package admin

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"syscall"
	"time"
)

// IsListening reports whether a process listens on the socket. A timeout or a full backlog counts as yes, because
// the listener is only slow.
func IsListening(path string) (bool, error) {
	c, err := net.DialTimeout("unix", path, time.Second)
	switch {
	case err == nil:
		c.Close()
		return true, nil
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, fs.ErrNotExist):
		return false, nil
	case errors.Is(err, syscall.EAGAIN), errors.Is(err, os.ErrDeadlineExceeded):
		return true, nil
	}
	return false, err
}

// Cause extracts the errno from err, so that our error messages do not contain the socket's path twice.
func Cause(err error) error {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	}
	return err
}
