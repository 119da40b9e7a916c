package mcast

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/timing"
)

const (
	// lookEvery is how often Run checks that a network interface still has its address. A failed send
	// causes a check too, but with IPv6 sends do not fail after the address has gone.
	lookEvery = 5 * time.Second
	// lookPause is the shortest time between two checks of an interface's address.
	lookPause = 100 * time.Millisecond
)

// watch blocks until the sockets have to be reopened because the address or route has changed, or until ctx
// ends. It returns the interface to use next. While there is no new address, the old sockets stay in use.
func (c *Conn) watch(ctx context.Context, l *link, s *sockets) (to Interface) {
	tick := time.NewTicker(c.every)
	defer tick.Stop()

	warned := false
	var elsewhere time.Time // when the route to the group began to use another interface
	for {
		select {
		case <-ctx.Done():
			return s.ifi
		case <-tick.C:
		case <-s.look:
		}

		if other, ok := l.routedElsewhere(s); !ok {
			elsewhere = time.Time{}
		} else if elsewhere.IsZero() {
			elsewhere = time.Now()
		} else if time.Since(elsewhere) >= c.every/2 { // the renewal of a DHCP lease may remove the route briefly
			return other
		}

		_, there, err := s.ifi.network()
		if err == nil && !there {
			if to, err = Choose(l.cfg.Group, l.cfg.Port, s.ifi.Name, l.cfg.Never...); err == nil {
				return to
			}
			if !warned {
				l.cfg.Log.Warn().Err(err).Stringer("address", s.local).Msg("The network interface has lost its address")
			}
		}
		warned = !there
		timing.Sleep(ctx, lookPause)
	}
}

// routedElsewhere reports whether the kernel now routes the multicast group through another interface, for
// example one that came up late at boot. The route is ignored if the user has configured an interface.
func (l *link) routedElsewhere(s *sockets) (to Interface, ok bool) {
	if l.cfg.Interface != "" {
		return to, false
	}
	addr, err := kernelRoute(netip.AddrPortFrom(l.cfg.Group, l.cfg.Port))
	if err != nil || addr == s.ifi.Addr {
		return to, false
	}
	to, err = Choose(l.cfg.Group, l.cfg.Port, "", l.cfg.Never...)
	return to, err == nil && to.Name != s.ifi.Name
}

// network returns the prefix of the interface's address. It returns false if the address is gone, or if the
// interface was removed or recreated.
func (i Interface) network() (p netip.Prefix, there bool, err error) {
	all, err := net.Interfaces() // This avoids thisHost, whose time grows with the square of the number of interfaces.
	for _, ifi := range all {
		if ifi.Index == i.Index && ifi.Name == i.Name {
			p, there = cardOf(ifi, nil).network(i.Addr)
		}
	}
	return p, there, err
}

// move closes the given sockets and opens new ones on the given interface. It retries until it succeeds or
// ctx ends.
func (c *Conn) move(ctx context.Context, l *link, s *sockets, to Interface) error {
	_ = s.close() // close the old sockets first, because the new ones need the same port
	for warned := false; ; warned = true {
		next, err := c.openForGroup(l, to, s.local.Port())
		if err == nil {
			if err := c.use(l, next); err != nil {
				return err
			}

			msg := "The network interface has another address; going on with it"
			if to.Name != s.ifi.Name {
				msg = "The route to the group leads to another network interface; going on with that one"
			}
			l.cfg.Log.Warn().Str("interface", to.Name).
				Stringer("address", next.local).Stringer("before", s.local).Msg(msg)
			return nil
		}

		if !warned {
			l.cfg.Log.Warn().Err(err).Str("interface", to.Name).
				Stringer("address", to.Addr).Stringer("before", s.local).
				Msg("The network interface has another address, which cannot be used; trying again")
		}

		// Try again soon, because a new IPv6 address is usable only after a check for duplicates.
		if !timing.Sleep(ctx, lookPause) {
			return nil
		}

		// Try the same interface first, and then any other that the configuration allows.
		for _, name := range []string{to.Name, l.cfg.Interface} {
			if now, err := Choose(l.cfg.Group, l.cfg.Port, name, l.cfg.Never...); err == nil {
				to = now
				break
			}
		}
	}
}
