//go:build unix

package stream

import (
	"os"
	"syscall"
)

const canDial = true

// dial connects to a Unix socket. Reads and writes of the returned file do not block a thread.
func dial(path string) (*os.File, error) {
	fd, err := newSocket()
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	if err := syscall.Connect(fd, &syscall.SockaddrUnix{Name: path}); err != nil {
		syscall.Close(fd) // an error of Close does not matter, because connect has already failed
		return nil, &os.PathError{Op: "connect", Path: path, Err: err}
	}
	return os.NewFile(uintptr(fd), path), nil
}

// newSocket returns a non-blocking Unix socket that no child process inherits. On macOS socket(2) has no flags for
// that, so the lock keeps other goroutines from starting a process in between.
func newSocket() (int, error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return -1, err
	}

	syscall.CloseOnExec(fd)
	if err := syscall.SetNonblock(fd, true); err != nil {
		syscall.Close(fd) // an error of Close does not matter, because the socket was never used
		return -1, err
	}
	return fd, nil
}
