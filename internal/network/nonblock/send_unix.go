//go:build unix

package nonblock

import "syscall"

// send does not block even if the socket is in blocking mode.
func send(fd uintptr, b []byte) int {
	n, _ := syscall.SendmsgN(int(fd), b, nil, nil, syscall.MSG_DONTWAIT)
	return max(n, 0)
}
