package natshook

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// sendQueueOf returns the send queue of a TCP socket. It does not wait for a write in progress.
func sendQueueOf(socket net.Conn) (queue sendQueue) {
	file, ok := socket.(syscall.Conn)
	if !ok {
		return sendQueue{}
	}
	raw, err := file.SyscallConn()
	if err != nil {
		return sendQueue{}
	}

	_ = raw.Control(func(fd uintptr) { // It fails only for a closed socket, which sends nothing.
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			queue = sendQueue{acknowledged: info.Bytes_acked, hasBacklog: info.Notsent_bytes > 0}
		}
	})
	return queue
}
