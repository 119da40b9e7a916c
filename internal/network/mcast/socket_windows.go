package mcast

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"

	"golang.org/x/sys/windows"
)

// listenGroup opens a socket that is bound to all addresses, because Windows cannot bind to a group.
func listenGroup(to netip.AddrPort, _ int) (*net.UDPConn, error) {
	network := "udp4"
	if to.Addr().Is6() {
		network = "udp6"
	}
	lc := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		var err error
		failed := raw.Control(func(fd uintptr) {
			err = windows.SetsockoptInt(windows.Handle(fd), windows.SOL_SOCKET, windows.SO_REUSEADDR, 1)
		})
		return errors.Join(failed, err)
	}}
	pc, err := lc.ListenPacket(context.Background(), network, fmt.Sprintf(":%d", to.Port()))
	if err != nil {
		return nil, err
	}
	return pc.(*net.UDPConn), nil
}

// tooLong reports whether a read failed because the buffer was too short.
func tooLong(err error) bool { return errors.Is(err, windows.WSAEMSGSIZE) }
