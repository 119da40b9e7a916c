package mcast

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/timing"
)

// This file is about the link to the configured peers. A machine in a cloud often has its default route on a
// public interface, and its peers on a private one. The Conn then opens one more unicast socket there. The
// sockets on the interface of the group stay open, because a peer may use only that one.

// towards returns the interface and address at which the peers expect this machine. That is its own address in
// the list, or else the source address of the route to them. It returns false if the list gives no hint, or if
// the address usual, at which the Conn listens anyway, fits.
func (h host) towards(peers []netip.AddrPort, usual netip.Addr) (Interface, bool) {
	var listed, routed []Interface
	for _, p := range peers {
		if i, ok := h.owner(p.Addr()); ok {
			listed = append(listed, i)
		} else if from, err := h.route(p); err == nil {
			if i, ok := h.owner(from); ok {
				routed = append(routed, i)
			}
		}
	}

	if len(listed) == 0 {
		listed = routed
	}
	if len(listed) == 0 || slices.ContainsFunc(listed, func(i Interface) bool { return i.Addr == usual }) {
		return Interface{}, false
	}
	return listed[0], true
}

// owner returns the interface that has the address. Loopback does not count, because Debian resolves a machine's
// own name to 127.0.1.1, and neither do floating addresses.
func (h host) owner(a netip.Addr) (Interface, bool) {
	for _, c := range h.cards {
		if _, has := c.network(a); has && !a.IsLoopback() && !slices.Contains(c.never, a) {
			return Interface{c.name, c.index, c.zoned(a)}, true
		}
	}
	return Interface{}, false
}

// Towards returns the interface at which the peers expect this machine, unless its address is usual.
func Towards(peers []netip.AddrPort, usual netip.Addr, exclude ...netip.Addr) (Interface, bool) {
	if len(peers) == 0 {
		return Interface{}, false
	}
	here, err := thisHost(exclude...)
	if err != nil {
		return Interface{}, false
	}
	return here.towards(peers, usual)
}

// SetPeers replaces Config.Peers, because host names were resolved again. The Conn keeps the slice.
func (c *Conn) SetPeers(peers []netip.AddrPort) { c.peers.Store(&peers) }

// wantedForPeers returns the interface on which the link to the peers should be open, if any.
func (c *Conn) wantedForPeers(l *link) (Interface, bool) {
	return Towards(*c.peers.Load(), *c.usual.Load(), l.cfg.Never...)
}

// openForGroup opens the multicast and unicast sockets on an interface. If the link to the peers listens at that
// interface's address, openForGroup closes it first, because both need the same port.
func (c *Conn) openForGroup(l *link, ifi Interface, port uint16) (*sockets, error) {
	c.claim(ifi.Addr)
	s, err := openSockets(l.cfg, ifi, port)
	if err != nil {
		c.claim(netip.Addr{})
	}
	return s, err
}

// claim reserves the local address a for the multicast link, and closes the link to the peers if it listens there.
// The zero address cancels the reservation. The link to the peers stays open until this call, because a change of
// the routes does not prove that the multicast link will replace it.
func (c *Conn) claim(a netip.Addr) {
	if len(c.links) == 0 || !c.links[0].forPeers {
		return
	}

	l := c.links[0]
	c.usual.Store(&a)
	if s := l.now.Load(); s != nil && s.ifi.Addr == a && l.now.CompareAndSwap(s, nil) {
		_ = s.close()
	}

	select {
	case c.claimed <- struct{}{}:
	default: // The link to the peers already has a pending signal.
	}
}

// openForPeers opens the link to the peers, if it is needed.
func (c *Conn) openForPeers(l *link) error {
	ifi, wanted := c.wantedForPeers(l)
	if !wanted {
		return nil
	}

	s := &sockets{ifi: ifi, rest: &rest{}, look: make(chan struct{}, 1)}
	if err := s.openUnicast(l.cfg, l.cfg.Port); err != nil {
		return err
	}
	l.cfg.Log.Info().Str("interface", ifi.Name).Stringer("address", s.local).
		Msg("Network interface chosen by the route to the peers")
	return c.use(l, s)
}

// watchForPeers blocks until the link to the peers belongs on another interface or on none, or until ctx ends.
func (c *Conn) watchForPeers(ctx context.Context, l *link, s *sockets) {
	tick := time.NewTicker(c.every)
	defer tick.Stop()

	var gone time.Time // when the address was first missed
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-s.look:
		case <-c.claimed:
		}

		ifi, wanted := c.wantedForPeers(l)
		_, there, err := s.ifi.network()
		switch {
		case ifi == s.ifi:
			gone = time.Time{}
		case err != nil: // without file descriptors no interface is found, and the link could not be opened again
		case wanted || there:
			return
		case gone.IsZero(): // the address may return soon, for example during the renewal of a DHCP lease
			gone = time.Now()
		case time.Since(gone) >= c.every:
			return
		}
		timing.Sleep(ctx, lookPause)
	}
}

// Suits reports whether other services of this instance should stay at the address a. They should move to
// [Conn.LocalAddr] if the address is gone, or if the peers are reached through another interface.
func (c *Conn) Suits(a netip.Addr) bool {
	for s := range c.live {
		if s.local.Addr() == a || s.group == nil {
			return s.local.Addr() == a
		}
	}
	return false
}
