// Package nonblock writes to a socket without waiting for room in it. A goroutine that must not block can then send a
// few bytes itself, which saves waking a writer. The package links only the standard library.
package nonblock

import (
	"io"
	"syscall"
)

// Writer is a simulated connection that supports [Write].
type Writer interface {
	// TryWrite writes as much of b as there is room for, and returns how much that was.
	TryWrite(b []byte) int
}

// Write writes as much of b as there is room for, and returns how much that was. It writes nothing unless w is a socket
// or a [Writer]. It reports no error, because the ordinary write of the rest fails too. No other goroutine may write to
// w meanwhile.
func Write(w io.Writer, b []byte) (n int) {
	switch w := w.(type) {
	case syscall.Conn:
		if raw, err := w.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { n = send(fd, b) }) // It fails only if the socket is closed.
		}
	case Writer:
		n = w.TryWrite(b)
	}
	return n
}
