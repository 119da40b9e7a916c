//go:build unix

package port

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// listenerFile duplicates a listener's file descriptor for a child process. It does not use
// net.TCPListener.File, whose result is switched to blocking mode when it is passed to a child. That mode
// would also apply to the original listener, and Close would no longer interrupt Accept.
func listenerFile(l net.Listener) (*os.File, error) {
	s, ok := l.(syscall.Conn)
	if !ok {
		return nil, fmt.Errorf("cache: a listener of type %T has no file descriptor", l)
	}

	raw, err := s.SyscallConn()
	if err != nil {
		return nil, err
	}

	copied := -1
	var dupErr error
	err = raw.Control(func(fd uintptr) { copied, dupErr = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
	if err = errors.Join(err, os.NewSyscallError("dup", dupErr)); err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(copied), "listener"), nil
}

// stopListening makes a socket refuse connections in every process that shares it. On Linux a new listener can then
// bind to its address. Other systems return an error, which does not matter because no keeper process runs there.
func stopListening(socket *os.File) {
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.Shutdown(int(fd), unix.SHUT_RDWR) })
	}
}
