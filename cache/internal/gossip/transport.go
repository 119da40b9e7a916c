package gossip

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
)

// Deliver queues a copy of a received datagram. It drops the datagram if the queue is full.
func (g *Gossip) Deliver(b []byte, from net.Addr) {
	select {
	case g.datagrams <- &memberlist.Packet{Buf: bytes.Clone(b), From: from, Timestamp: time.Now()}:
	default:
	}
}

// Serve passes an incoming connection to memberlist, and waits until memberlist has closed it. It fails only if ctx
// ends first.
func (g *Gossip) Serve(ctx context.Context, conn net.Conn) error {
	open, closed := context.WithCancel(ctx)
	defer closed()
	select {
	case g.conns <- watchedConn{conn, closed}:
		<-open.Done()
	case <-ctx.Done():
	}
	return ctx.Err()
}

// watchedConn is a connection that reports when it is closed.
type watchedConn struct {
	net.Conn
	closed func()
}

// Close implements net.Conn.
func (c watchedConn) Close() error {
	defer c.closed()
	return c.Conn.Close()
}

// transport connects one instance of memberlist to the cache's port.
type transport struct {
	*Gossip
	connsCtx context.Context // when it ends, the connections that this instance of memberlist has opened are closed
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	a := t.cfg.Port.Addr()
	return a.Addr().AsSlice(), int(a.Port()), nil
}

// WriteTo implements memberlist.Transport.
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err == nil {
		err = t.cfg.Port.Send(b, to)
	}
	return time.Now(), err
}

// DialTimeout implements memberlist.Transport.
func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(t.connsCtx, timeout)
	defer cancel()
	conn, err := t.cfg.Dial(ctx, t.cfg.Port.Zoned(to))
	if err != nil {
		return nil, err
	}

	connCtx, end := context.WithTimeout(t.connsCtx, 3*timeout) // after that, memberlist no longer needs the connection
	context.AfterFunc(connCtx, func() {
		end()
		_ = conn.Close()
	})

	// memberlist sets its own deadline only after its first write.
	return conn, conn.SetDeadline(time.Now().Add(timeout))
}

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.datagrams }

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.conns }

// Shutdown implements memberlist.Transport. It does nothing, because the cache closes the sockets itself.
func (t *transport) Shutdown() error { return nil }
