package port

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/network/source"
)

const (
	// BusyWait is how long a new instance waits for a port that is in use. After an instance has crashed, its keeper
	// process leaves the port open until it has stopped the instance's service.
	BusyWait      = 6 * time.Second
	busyPortPause = 100 * time.Millisecond
	// portTries is how many port numbers are tried to find one that is free for both TCP and UDP.
	portTries = 32
	// datagramBuffer is the size of the receive buffer that is requested from the kernel, which may allow
	// less.
	datagramBuffer = 1 << 20
)

// keepAlive configures TCP keep-alive. It detects a dead peer in case no timeout of the cache does so first.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 5}

// Host opens the sockets of this host.
type Host struct {
	Log  zerolog.Logger
	Wait time.Duration // how long to wait for a port that is in use
	// Own returns the address at which the peers expect this host, for [source.Dial]. It may be nil.
	Own func() netip.Addr
}

// Listen opens a TCP and a UDP socket on one port. If the port is in use, Listen waits a few seconds for it.
// For port 0 it tries port numbers until one is free for both.
func (h Host) Listen(bind netip.AddrPort) (net.Listener, net.PacketConn, error) {
	deadline := time.Now().Add(h.Wait)
	for try := 1; ; try++ {
		l, p, err := listenBoth(bind)
		switch {
		case err == nil:
			return l, p, nil
		case !errors.Is(err, syscall.EADDRINUSE):
			return nil, nil, err
		case bind.Port() == 0 && try < portTries:
			continue
		case bind.Port() == 0 || !time.Now().Before(deadline):
			return nil, nil, err
		case try == 1:
			h.Log.Info().Stringer("address", bind).Stringer("up_to", h.Wait).
				Msg("Cache port is in use; waiting for it")
		}
		time.Sleep(busyPortPause)
	}
}

// listenBoth opens a TCP socket, and then a UDP socket with the same port number.
func listenBoth(bind netip.AddrPort) (net.Listener, net.PacketConn, error) {
	bind = netip.AddrPortFrom(bind.Addr().Unmap(), bind.Port())
	family := "6"
	if bind.Addr().Is4() {
		family = "4"
	}

	lc := net.ListenConfig{KeepAliveConfig: keepAlive}
	l, err := lc.Listen(context.Background(), "tcp"+family, bind.String())
	if err != nil {
		return nil, nil, fmt.Errorf("listen on %v: %w", bind, err)
	}

	bind = netip.AddrPortFrom(bind.Addr(), l.Addr().(*net.TCPAddr).AddrPort().Port())
	p, err := net.ListenUDP("udp"+family, net.UDPAddrFromAddrPort(bind))
	if err != nil {
		_ = l.Close()
		return nil, nil, fmt.Errorf("listen on %v: %w", bind, err)
	}
	_ = p.SetReadBuffer(datagramBuffer) // if this fails, the buffer is only smaller
	return l, p, nil
}

// Dial opens a TCP connection. Go switches Nagle's delay off by default.
func (h Host) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	var own netip.Addr
	if h.Own != nil {
		own = h.Own()
	}
	return source.Dial(ctx, net.Dialer{KeepAliveConfig: keepAlive}, "tcp", own, to)
}

// reachableAddr returns the address that peers should use to reach a socket. For a socket that is bound to all
// interfaces, it picks this host's first private address, or else a public one, or else loopback.
func reachableAddr(bound netip.AddrPort) netip.AddrPort {
	ip := bound.Addr().Unmap()
	if ip.IsUnspecified() {
		addrs, _ := net.InterfaceAddrs()
		kinds := []func(netip.Addr) bool{netip.Addr.IsPrivate, netip.Addr.IsGlobalUnicast, netip.Addr.IsLoopback}
		for _, fits := range kinds {
			for _, a := range addrs {
				if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().Is4() == ip.Is4() && fits(p.Addr()) {
					return netip.AddrPortFrom(p.Addr(), bound.Port())
				}
			}
		}
	}
	return netip.AddrPortFrom(ip, bound.Port())
}
