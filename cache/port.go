package cache

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
)

// Move makes the cache listen at another address of this host, for example after its address was removed. It
// keeps the entries and the port number. If that port is in use and [Config].Bind names none, it takes a free one.
// Open connections are closed, and the slaves reconnect. After an error the cache still listens at the old address.
//
// Gossip announces the new address to the peers, and [Cache.Addr] returns it.
func (c *Cache) Move(at netip.Addr) error {
	bind := netip.AddrPortFrom(at, c.Addr().Port())
	c.mu.Lock()
	further := c.extraListeners[at]
	c.mu.Unlock()
	if further != nil {
		_ = further.Close()
	}
	l, p, err := c.cfg.Network.Listen(bind)
	if errors.Is(err, syscall.EADDRINUSE) && c.cfg.Bind.Port() == 0 { // a firewall may admit only a port that is named
		l, p, err = c.cfg.Network.Listen(netip.AddrPortFrom(at, 0))
	}
	if err != nil {
		return fmt.Errorf("cache: cannot move to the address %v: %w", bind, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return errors.Join(ErrClosed, l.Close(), p.Close())
	}
	c.port.Replace(l, p)
	c.gossip.Restart()
	c.guard.Disconnect()
	return nil
}

// Advertised returns the address that other instances should dial.
func (c *Cache) Advertised() netip.AddrPort { return c.port.Zoned(c.port.Addr()) }

// Advertise replaces [Config].Advertise, and announces the new address by gossip.
func (c *Cache) Advertise(at netip.AddrPort) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.port.Advertise(at)
	c.gossip.Restart()
}

// AcceptAt listens on an additional address of this host, with the same port number, so that peers can stay
// connected when one of two networks fails. A peer dials this address if its [Config].Detour callback returns
// it.
//
// AcceptAt blocks until ctx ends or [Cache.Move] is called with the same address. It returns an error if it
// cannot listen.
func (c *Cache) AcceptAt(ctx context.Context, at netip.Addr) error {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", netip.AddrPortFrom(at, c.Addr().Port()).String())
	if err != nil {
		return fmt.Errorf("cache: cannot accept connections at %v: %w", at, err)
	}
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	defer func() { _ = l.Close() }()
	c.mu.Lock()
	c.extraListeners[at] = l
	c.mu.Unlock()
	var wg sync.WaitGroup
	defer wg.Wait()
	return c.port.AcceptOn(ctx, l, func(conn net.Conn) { c.accept(ctx, conn, wg.Go) })
}
