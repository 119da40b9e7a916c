// Package port owns the cache's TCP and UDP socket, which have the same port number. Gossip uses both of them, and
// replication uses the TCP socket.
package port

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/network/probe"
)

const (
	// maxDatagram is the size of the read buffer in bytes, larger than any datagram that gossip sends.
	maxDatagram = 2048

	minErrorPause   = 5 * time.Millisecond // the first pause after a socket error; it doubles with each error
	maxErrorPause   = time.Second
	maxSocketErrors = 20 // how many socket errors in a row end a loop; see backOff
)

// Port has the two sockets. They can be replaced while it is in use. It is safe for concurrent use.
type Port struct {
	current    atomic.Pointer[sockets]
	advertised atomic.Pointer[netip.AddrPort] // the address that Advertise has set, or nil
	warn       func(subject string) *zerolog.Event
}

// New returns a Port with the given sockets. warn begins a warning about a subject, or returns nil to suppress it.
func New(l net.Listener, packets net.PacketConn, warn func(subject string) *zerolog.Event) *Port {
	p := &Port{warn: warn}
	p.current.Store(newSockets(l, packets))
	return p
}

// sockets has the TCP and the UDP socket that are bound to one address.
type sockets struct {
	listener net.Listener
	packets  net.PacketConn
	local    netip.AddrPort // address of the sockets, with the zone if it is a link-local IPv6 address
	addr     netip.AddrPort // address that other instances use, without a zone
}

func newSockets(l net.Listener, p net.PacketConn) *sockets {
	a, _ := netip.ParseAddrPort(l.Addr().String()) // after an error the address is invalid, which the cache reports
	return &sockets{listener: l, packets: p, local: a, addr: Unzoned(reachableAddr(a))}
}

func (b *sockets) close() error { return errors.Join(b.listener.Close(), b.packets.Close()) }

// Replace closes the sockets, and uses the given ones from now on. The copies that ListenerFile has returned stop
// listening too, so that the old address can be used again.
func (p *Port) Replace(l net.Listener, packets net.PacketConn) {
	old := p.current.Swap(newSockets(l, packets))
	shared, err := listenerFile(old.listener)
	_ = old.close()
	if err == nil {
		stopListening(shared)
		_ = shared.Close()
	}
}

// Close closes both sockets.
func (p *Port) Close() error { return p.current.Load().close() }

// CloseListener closes the TCP socket only.
func (p *Port) CloseListener() { _ = p.current.Load().listener.Close() }

// ClosePackets closes the UDP socket only.
func (p *Port) ClosePackets() { _ = p.current.Load().packets.Close() }

// ListenerFile returns a copy of the TCP socket for another process. The caller closes it.
func (p *Port) ListenerFile() (*os.File, error) { return listenerFile(p.current.Load().listener) }

// Local returns the address of the sockets, with the zone if it is a link-local IPv6 address.
func (p *Port) Local() netip.AddrPort { return p.current.Load().local }

// Addr returns the address that other instances use.
func (p *Port) Addr() netip.AddrPort {
	own := p.current.Load().addr
	if override := p.advertised.Load(); override != nil && override.Addr().IsValid() {
		return Unzoned(netip.AddrPortFrom(override.Addr(), cmp.Or(override.Port(), own.Port())))
	}
	return own
}

// Own returns the IP address to which the sockets are bound. If they are bound to all interfaces, it returns the
// advertised one.
func (p *Port) Own() netip.Addr {
	if local := p.Local().Addr(); !local.IsUnspecified() {
		return local
	}
	return p.Addr().Addr()
}

// Advertise sets the address that other instances use. If its port is 0, they use the port of the sockets. If it is the
// zero value, they use the sockets' address too.
func (p *Port) Advertise(at netip.AddrPort) { p.advertised.Store(&at) }

// Zoned adds this host's zone to a link-local address. Other instances send such addresses without a
// zone, because zones differ from host to host.
func (p *Port) Zoned(a netip.AddrPort) netip.AddrPort {
	if a.Addr().Is6() && a.Addr().IsLinkLocalUnicast() && a.Addr().Zone() == "" {
		return netip.AddrPortFrom(a.Addr().WithZone(p.current.Load().local.Addr().Zone()), a.Port())
	}
	return a
}

// Unzoned returns an address in the form in which instances send it to each other.
func Unzoned(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port())
}

// backOff sleeps after a socket error, and reports whether the caller should retry. It gives up after
// maxSocketErrors consecutive errors, except when the system is out of file descriptors or memory.
func (p *Port) backOff(ctx context.Context, what string, err error, fails int) bool {
	noDescriptors := errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
	noMemory := errors.Is(err, syscall.ENOBUFS) || errors.Is(err, syscall.ENOMEM)
	isTemporary := noDescriptors || noMemory
	if errors.Is(err, net.ErrClosed) || (!isTemporary && fails >= maxSocketErrors) {
		return false
	}

	p.warn(what).Err(err).Msgf("The cache cannot %s at the moment; trying again", what)
	timing.Sleep(ctx, min(minErrorPause<<min(fails, 10), maxErrorPause))
	return true
}

// Accept accepts connections until the TCP socket is closed, and passes each one to the callback, which must not
// wait for the other end.
func (p *Port) Accept(ctx context.Context, do func(net.Conn)) error {
	return p.withSockets(func(b *sockets) error { return p.AcceptOn(ctx, b.listener, do) })
}

// AcceptOn is like Accept for any listener.
func (p *Port) AcceptOn(ctx context.Context, l net.Listener, do func(net.Conn)) error {
	for fails := 0; ; fails++ {
		conn, err := l.Accept()
		if err == nil {
			fails = -1 // the loop increments this to 0
			do(conn)
			continue
		}

		if ctx.Err() != nil {
			return nil
		}
		if !p.backOff(ctx, "accept connections", err, fails) {
			return fmt.Errorf("cannot accept on %v: %w", l.Addr(), err)
		}
	}
}

// Send sends a datagram.
func (p *Port) Send(b []byte, to netip.AddrPort) error {
	_, err := p.current.Load().packets.WriteTo(b, net.UDPAddrFromAddrPort(p.Zoned(to)))
	return err
}

// Receive passes each datagram to the callback until the UDP socket is closed. The callback must not keep b.
func (p *Port) Receive(ctx context.Context, do func(b []byte, from net.Addr)) error {
	return p.withSockets(func(b *sockets) error { return p.receive(ctx, b.packets, do) })
}

// receive reads datagrams from one socket until it is closed. It answers the pings of package probe itself, and passes
// all other datagrams to the callback.
func (p *Port) receive(ctx context.Context, from net.PacketConn, do func([]byte, net.Addr)) error {
	buf := make([]byte, maxDatagram)
	for fails := 0; ; fails++ {
		n, addr, err := from.ReadFrom(buf)
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			if !p.backOff(ctx, "receive datagrams", err, fails) {
				return fmt.Errorf("receive on %v: %w", from.LocalAddr(), err)
			}
			continue
		}

		fails = -1 // the loop increments this to 0
		if pong := probe.Pong(buf[:n]); pong != nil {
			_, _ = from.WriteTo(pong, addr) // If this fails, the sender repeats its ping.
		} else {
			do(buf[:n], addr)
		}
	}
}

// withSockets runs the callback on the current sockets. If it fails because Replace has replaced them, it
// is retried on the new ones.
func (p *Port) withSockets(do func(*sockets) error) error {
	for {
		b := p.current.Load()
		if err := do(b); err == nil || p.current.Load() == b {
			return err
		}
	}
}
