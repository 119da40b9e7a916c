package mcast

import (
	"cmp"

	"golang.org/x/sys/unix"
)

// groupOption returns the socket option that restricts the multicast socket to one interface. Setting it
// needs privileges before Linux 5.7. If that fails, the socket may receive duplicates from other interfaces,
// which is harmless.
func groupOption(index int) (option, value int) { return unix.SO_BINDTOIFINDEX, index }

// more reports whether another packet waits in the socket for the multicast group.
func (c *sockets) more() bool {
	size := 1                        // bytes of the next packet; if the socket is closed, this stays 1, and the next read returns the error
	conn, _ := c.group.SyscallConn() // this never fails for an open or a closed socket
	_ = conn.Control(func(fd uintptr) { size, _ = unix.IoctlGetInt(int(fd), unix.SIOCINQ) })
	return size > 0
}

// held returns the size of the receive buffer of the group socket in bytes, or 0 if it is unknown.
func (c *sockets) held() (size int) {
	conn, _ := c.group.SyscallConn() // this never fails for an open or a closed socket
	_ = conn.Control(func(fd uintptr) { size, _ = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF) })
	return size
}

// hasCarrier reports whether the interface of the sockets is up, and has a carrier.
func (c *sockets) hasCarrier() bool {
	const works = unix.IFF_UP | unix.IFF_RUNNING
	flags, err := c.interfaceFlags()
	if err != nil { // the socket was just closed, or the interface was just renamed or removed
		return c.ifi.isListedWithCarrier()
	}
	return flags&works == works
}

// interfaceFlags requests the flags of this one interface. The request needs the interface's present name, so that is
// looked up by the index first.
func (c *sockets) interfaceFlags() (uint16, error) {
	request, _ := unix.NewIfreq("") // this fails only for a name that is too long
	request.SetUint32(uint32(c.ifi.Index))
	conn, _ := c.unicast.SyscallConn() // this never fails for an open or a closed socket
	var err error
	closed := conn.Control(func(fd uintptr) {
		if err = unix.IoctlIfreq(int(fd), unix.SIOCGIFNAME, request); err == nil {
			err = unix.IoctlIfreq(int(fd), unix.SIOCGIFFLAGS, request)
		}
	})
	return request.Uint16(), cmp.Or(closed, err)
}
