//go:build linux || darwin || dragonfly || freebsd || netbsd || openbsd

package mcast

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// listenGroup opens a socket that is bound to the group itself. It does not use package net,
// which binds to all addresses if the given one is a multicast address.
func listenGroup(to netip.AddrPort, index int) (*net.UDPConn, error) {
	family := unix.AF_INET
	var sa unix.Sockaddr = &unix.SockaddrInet4{Port: int(to.Port())}
	if to.Addr().Is4() {
		sa.(*unix.SockaddrInet4).Addr = to.Addr().As4()
	} else {
		family = unix.AF_INET6
		sa = &unix.SockaddrInet6{Port: int(to.Port()), ZoneId: uint32(index), Addr: to.Addr().As16()}
	}
	syscall.ForkLock.RLock()
	fd, err := unix.Socket(family, unix.SOCK_DGRAM, 0)
	if err == nil {
		unix.CloseOnExec(fd)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	f := os.NewFile(uintptr(fd), "heartbeat group")
	defer f.Close() // net.FilePacketConn duplicates the file descriptor
	option, value := groupOption(index)
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, option, value) // the socket works without the option too: see groupOption
	if err := errors.Join(
		os.NewSyscallError("setsockopt SO_REUSEADDR", unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)),
		os.NewSyscallError("bind", unix.Bind(fd, sa)),
	); err != nil {
		return nil, err
	}
	pc, err := net.FilePacketConn(f)
	if err != nil {
		return nil, err
	}
	return pc.(*net.UDPConn), nil
}

// tooLong reports whether a read failed because the buffer was too short. On Unix this never
// happens: the packet is cut, and the read returns no error.
func tooLong(error) bool { return false }
