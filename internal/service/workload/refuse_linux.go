package workload

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// RefuseClients resets incoming connections on systemd's activation sockets until the returned function is
// called. Use it while COMMAND is not running, so that clients fail fast instead of waiting in the kernel's
// accept queue.
func RefuseClients(environ []string) (stop func()) {
	var set []unix.PollFd
	for _, f := range inherited() {
		listens, _ := unix.GetsockoptInt(int(f.Fd()), unix.SOL_SOCKET, unix.SO_ACCEPTCONN)
		if listens == 1 && activated(environ) {
			set = append(set, unix.PollFd{Fd: int32(f.Fd()), Events: unix.POLLIN})
		}
	}

	r, w, err := os.Pipe()
	if len(set) == 0 || err != nil {
		_ = r.Close()
		_ = w.Close()
		return func() {}
	}

	done := make(chan struct{})
	sockets := set
	// When stop closes w, Poll reports a hang-up of this pipe, and the loop ends.
	set = append(set, unix.PollFd{Fd: int32(r.Fd())})
	go func() {
		defer close(done)
		defer func() { _ = r.Close() }()
		for set[len(sockets)].Revents == 0 {
			_, _ = unix.Poll(set, -1)
			for _, s := range set[:len(sockets)] {
				if s.Revents != 0 && !refuseClient(int(s.Fd)) {
					time.Sleep(refusePause)
				}
			}
		}
	}()

	return func() {
		_ = w.Close()
		select {
		case <-done:
		case <-time.After(refusePause): // refuseClient may block, if another process has accepted the connection first.
		}
	}
}

// refusePause is the pause after a failed accept, which avoids a busy loop when file descriptors run out. It
// also limits how long stopping RefuseClients takes.
const refusePause = 100 * time.Millisecond

// refuseClient accepts a connection at the listening socket and resets it. It reports whether that
// worked.
func refuseClient(socket int) bool {
	client, _, err := unix.Accept4(socket, unix.SOCK_CLOEXEC)
	if err != nil {
		return false
	}
	_ = unix.SetsockoptLinger(client, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
	return unix.Close(client) == nil
}
