package adminserver

import (
	"cmp"
	"fmt"
	"net"

	"golang.org/x/sys/unix"
)

// peerOf asks the kernel for the user and the process at the other end of the connection.
func peerOf(c *net.UnixConn) (uid, pid int, err error) {
	var cred *unix.Ucred
	var credErr error
	raw, err := c.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { cred, credErr = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	}
	if err := cmp.Or(err, credErr); err != nil {
		return 0, 0, fmt.Errorf("cannot identify the user who connected to the socket: %w", err)
	}
	return int(cred.Uid), int(cred.Pid), nil
}
