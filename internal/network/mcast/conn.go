package mcast

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

const (
	// receiveBuffer is the size of a socket's receive buffer, in bytes. The kernel may grant less. The
	// buffer has to hold the packets that arrive while this process waits for a processor.
	receiveBuffer = 4 << 20
	// sendTimeout is how long a send may block when the interface's queue is full. It is short, because a
	// blocked send stalls the election, which is worse than losing a heartbeat.
	sendTimeout = 10 * time.Millisecond
	sendTries   = 2 // attempts within sendTimeout; under load a deadline can expire before the system call
)

// Config has the settings of a Conn.
type Config struct {
	Group       netip.Addr   // multicast address for heartbeats, IPv4 or IPv6
	Port        uint16       // UDP port of the group, and of the unicast socket if it is free
	Interface   string       // name of a network interface, or a list for [Names]; "" = the interface that the route to the group uses
	Never       []netip.Addr // floating addresses, from which heartbeats must not be sent
	TTL         int          // how many routers a multicast packet may pass, 0 to 255 (IPv6: hop limit); 0 keeps it on this machine
	RequirePort bool         // whether Open fails if the unicast socket cannot have Port
	LeavePort   bool         // whether the unicast socket gets any free port, and leaves Port to other programs
	// Rest is how long [Conn.Run] may sleep between reads under load, to save CPU time by reading multicast
	// packets in batches. The load is the rate of calls to [Conn.Wanted]. 0 disables batching. Only Linux
	// supports it.
	Rest time.Duration
	// Peers has the addresses of the configured peers, as far as they are known. If it is not nil and Interface is
	// empty, the Conn also sends and receives on the interface that leads to them.
	Peers []netip.AddrPort
	Log   zerolog.Logger
}

// Interface is a network interface that is used for heartbeats.
type Interface struct {
	Name  string
	Index int
	Addr  netip.Addr // source address of the packets that this instance sends
}

// Conn sends and receives heartbeats on one or more network interfaces. Its methods are safe for concurrent
// use, but only one [Conn.Run] can run at a time. Run reopens an interface's sockets when the interface comes
// back or its address changes.
type Conn struct {
	links []*link
	peers atomic.Pointer[[]netip.AddrPort]
	first func(b []byte, from netip.Addr, answer func([]byte)) bool // see Intercept

	usual   atomic.Pointer[netip.Addr] // the address that the link of the group has claimed; see claim
	claimed chan struct{}              // receives a value when that address is claimed anew

	every time.Duration // time between two checks that the interfaces still have their addresses; tests change it

	mu     sync.Mutex // guards the field closed, and changes of link.now
	closed bool
}

// link is one of the network interfaces through which a Conn sends and receives.
type link struct {
	cfg      Config
	now      atomic.Pointer[sockets] // open sockets; nil while the interface cannot be used
	forPeers bool                    // whether this is the link to the peers, which has no socket for the group
}

// sockets contains the two open sockets of one network interface.
type sockets struct {
	ifi     Interface
	to      netip.AddrPort // address and port of the multicast group; for IPv6 the zone names the interface
	local   netip.AddrPort
	net     netip.Prefix // network to which the address local belongs
	group   *net.UDPConn // nil on the link to the peers
	unicast *net.UDPConn
	rest    *rest
	look    chan struct{} // receives a value when a send failed, so that the interface's address is checked at once
}

// Names splits a list of network interfaces such as "eth0,eth1". An empty list yields the single name "",
// which means that the interface is chosen automatically. Spaces separate names too, except on Windows.
func Names(list string) []string {
	names := strings.FieldsFunc(list, func(r rune) bool {
		isSeparatingSpace := r == ' ' && runtime.GOOS != "windows"
		return r == ',' || r == ';' || isSeparatingSpace
	})
	if len(names) == 0 {
		return []string{""}
	}
	return names
}

// Open opens two sockets and joins the multicast group on each interface that cfg.Interface names. If it
// names none, Open chooses one. Open logs the interfaces, and returns an error if none can be used. It
// needs no privileges.
func Open(cfg Config) (*Conn, error) {
	cfg.Group = cfg.Group.Unmap()
	c := &Conn{every: lookEvery, claimed: make(chan struct{}, 1)}
	c.SetPeers(cfg.Peers)

	if cfg.Peers != nil && cfg.Interface == "" {
		usual, _ := Choose(cfg.Group, cfg.Port, "", cfg.Never...) // the link of the group is about to claim it
		c.usual.Store(&usual.Addr)
		l := &link{cfg: cfg, forPeers: true}
		if err := c.open(l); err != nil {
			return nil, err
		}
		c.links = append(c.links, l)
	}
	reachesPeers := c.LocalAddr().IsValid()

	var errs []error
	for _, name := range Names(cfg.Interface) {
		l := &link{cfg: cfg}
		l.cfg.Interface = name
		if err := c.open(l); err != nil {
			errs = append(errs, err)
		}
		c.links = append(c.links, l)
	}

	if !c.LocalAddr().IsValid() {
		return nil, errors.Join(errs...)
	}
	if reachesPeers { // the group is not needed then
		return c, nil
	}
	for _, err := range errs {
		cfg.Log.Warn().Err(err).Msg("A network interface cannot be used; trying again")
	}
	return c, nil
}

// open opens the sockets of a network interface that has none.
func (c *Conn) open(l *link) error {
	if l.forPeers {
		return c.openForPeers(l)
	}
	ifi, err := Choose(l.cfg.Group, l.cfg.Port, l.cfg.Interface, l.cfg.Never...)
	if err != nil {
		return err
	}
	own := l.cfg.Port
	if l.cfg.LeavePort {
		own = 0
	}
	s, err := c.openForGroup(l, ifi, own)
	if err != nil {
		return err
	}
	l.cfg.Log.Info().Str("interface", ifi.Name).Stringer("address", s.local).
		Stringer("group", netip.AddrPortFrom(l.cfg.Group, l.cfg.Port)).Msg("Network interface chosen")
	return c.use(l, s)
}

// use makes s the active sockets of the interface l. If c is already closed, it closes s and returns an
// error.
func (c *Conn) use(l *link, s *sockets) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		_ = s.close()
		return fmt.Errorf("cannot receive heartbeats: %w", net.ErrClosed)
	}
	l.now.Store(s)
	return nil
}

// live yields the sockets of all interfaces that can be used now.
func (c *Conn) live(yield func(*sockets) bool) {
	for _, l := range c.links {
		if s := l.now.Load(); s != nil && !yield(s) {
			return
		}
	}
}

// zone returns the interface's index as an IPv6 zone, for use while sockets are opened. Package net caches
// interface names for up to a minute, so a name could refer to a deleted interface. A numeric zone makes
// package net refresh that cache, which is too slow to do for every packet sent.
func (i Interface) zone() string { return strconv.Itoa(i.Index) }

// openSockets opens the multicast and the unicast socket of an interface. The unicast socket binds to the
// given port. If that port is taken, it binds to a free one, or fails if cfg.RequirePort is set.
func openSockets(cfg Config, ifi Interface, own uint16) (*sockets, error) {
	c := &sockets{ifi: ifi, to: netip.AddrPortFrom(cfg.Group.WithZone(ifi.Name), cfg.Port), rest: &rest{every: cfg.Rest}, look: make(chan struct{}, 1)}
	if err := c.checkRoute(); err != nil {
		return nil, err
	}
	if err := c.openGroup(); err != nil {
		return nil, err
	}
	if err := c.openUnicast(cfg, own); err != nil {
		c.group.Close()
		return nil, err
	}
	return c, nil
}

// checkRoute returns an error if the interface has no route for IPv6 multicast; lo on Linux has none. It
// sends nothing. It checks only link-local groups, because the route to other IPv6 groups cannot be looked up
// per interface. IPv4 needs no route.
func (c *sockets) checkRoute() error {
	if !c.to.Addr().Is6() || !c.to.Addr().IsLinkLocalMulticast() {
		return nil
	}
	if _, err := kernelRoute(netip.AddrPortFrom(c.to.Addr().WithZone(c.ifi.zone()), c.to.Port())); err != nil {
		return fmt.Errorf("cannot find the route to group %v: %w; choose another failover.interface, or an IPv4 failover.group", c.to.Addr(), err)
	}
	return nil
}

// openGroup opens the socket that receives packets to the multicast group, and joins the group on the
// interface.
func (c *sockets) openGroup() error {
	ifi := &net.Interface{Index: c.ifi.Index, Name: c.ifi.Name}
	conn, err := listenGroup(c.to, c.ifi.Index)
	if err != nil {
		return fmt.Errorf("cannot bind to group %v: %w", c.to, err)
	}

	join := &net.UDPAddr{IP: c.to.Addr().AsSlice()}
	if c.to.Addr().Is4() {
		err = ipv4.NewPacketConn(conn).JoinGroup(ifi, join)
	} else {
		err = ipv6.NewPacketConn(conn).JoinGroup(ifi, join)
	}
	if err != nil {
		conn.Close()
		return fmt.Errorf("cannot join group %v on %s: %w", c.to.Addr(), c.ifi.Name, err)
	}

	_ = conn.SetReadBuffer(receiveBuffer) // a smaller buffer works too
	c.group = conn
	c.rest.most = c.held() / 4
	return nil
}

// openUnicast opens the socket that sends all packets and receives those to this instance alone.
func (c *sockets) openUnicast(cfg Config, port uint16) error {
	addr := c.ifi.Addr
	if addr.Zone() != "" {
		addr = addr.WithZone(c.ifi.zone())
	}

	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(addr, port)))
	if err != nil && cfg.RequirePort {
		return fmt.Errorf("cannot bind to %v port %d for the heartbeats of failover.peers: %w", c.ifi.Addr, port, err)
	}
	if err != nil {
		conn, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(addr, 0)))
	}
	if err != nil {
		return fmt.Errorf("cannot bind to %v: %w", c.ifi.Addr, err)
	}

	ifi := &net.Interface{Index: c.ifi.Index, Name: c.ifi.Name}
	if c.ifi.Addr.Is4() {
		p := ipv4.NewPacketConn(conn)
		err = errors.Join(p.SetMulticastInterface(ifi), p.SetMulticastTTL(cfg.TTL), p.SetMulticastLoopback(true))
	} else {
		p := ipv6.NewPacketConn(conn)
		err = errors.Join(p.SetMulticastInterface(ifi), p.SetMulticastHopLimit(cfg.TTL), p.SetMulticastLoopback(true))
	}
	if err != nil {
		conn.Close()
		return fmt.Errorf("cannot set up the socket for sending multicast on %s: %w", c.ifi.Name, err)
	}

	_ = conn.SetReadBuffer(receiveBuffer) // a smaller buffer works too
	c.unicast = conn
	c.local = conn.LocalAddr().(*net.UDPAddr).AddrPort()
	c.net, _, _ = c.ifi.network()
	return nil
}

// onLink reports whether an address belongs to the network of the interface.
func (c *sockets) onLink(a netip.Addr) bool {
	if a.Zone() != "" {
		return a.Zone() == c.ifi.Name || a.Zone() == c.ifi.zone()
	}
	return c.net.Contains(a)
}

// all returns the open sockets.
func (c *sockets) all() []*net.UDPConn {
	if c.group == nil {
		return []*net.UDPConn{c.unicast}
	}
	return []*net.UDPConn{c.group, c.unicast}
}

func (c *sockets) close() (err error) {
	for _, conn := range c.all() {
		err = errors.Join(err, conn.Close())
	}
	return err
}

// Multicast sends b to the multicast group through each interface. It returns an error only if this
// fails on all interfaces. It blocks for 10 ms at most for each.
func (c *Conn) Multicast(b []byte) error {
	return c.each(func(s *sockets) error {
		if s.group == nil {
			return nil // the peers receive the packet by unicast
		}
		if err := s.send(b, s.to); err != nil {
			return fmt.Errorf("multicast on %s: %w", s.ifi.Name, err)
		}
		return nil
	})
}

// Unicast sends b to one address, through the interface that leads to it. If that is not known,
// Unicast sends through each interface. It blocks no longer than Multicast.
func (c *Conn) Unicast(b []byte, to netip.AddrPort) error {
	to = netip.AddrPortFrom(to.Addr().Unmap(), to.Port())
	for s := range c.live {
		if s.onLink(to.Addr()) || (s.group == nil && slices.Contains(*c.peers.Load(), to)) {
			return s.send(b, to)
		}
	}
	return c.each(func(s *sockets) error { return s.send(b, to) })
}

// each calls send for each interface. It returns nil if any call succeeds, and otherwise the last error.
func (c *Conn) each(send func(*sockets) error) error {
	err := net.ErrClosed
	for s := range c.live {
		if e := send(s); err != nil {
			err = e
		}
	}
	return err
}

func (c *sockets) send(b []byte, to netip.AddrPort) error {
	err := os.ErrDeadlineExceeded
	for n := 0; n < sendTries && errors.Is(err, os.ErrDeadlineExceeded); n++ {
		_ = c.unicast.SetWriteDeadline(time.Now().Add(sendTimeout / sendTries)) // this fails only if the socket is closed, and then the write fails too
		_, err = c.unicast.WriteToUDPAddrPort(b, to)
	}
	if err != nil {
		select {
		case c.look <- struct{}{}:
		default: // a check of the address is already requested
		}
	}
	return err
}

// LocalAddr returns the address from which this instance sends, on the first interface that can be used
// now. Packets to this address reach the instance.
func (c *Conn) LocalAddr() (a netip.AddrPort) {
	for s := range c.live {
		return s.local
	}
	return a
}

// Addrs returns the addresses from which this instance sends, on all interfaces that can be used now.
func (c *Conn) Addrs() (list []netip.Addr) {
	for s := range c.live {
		list = append(list, s.local.Addr())
	}
	return list
}

// Carrier reports whether any interface has a carrier, such as a plugged-in cable.
func (c *Conn) Carrier() bool {
	for s := range c.live {
		if s.hasCarrier() {
			return true
		}
	}
	return false
}

// isListedWithCarrier looks for the interface in the list of all, which is slow on a machine that has many.
func (i Interface) isListedWithCarrier() bool {
	const works = net.FlagUp | net.FlagRunning
	ifi, err := net.InterfaceByIndex(i.Index)
	return err == nil && ifi.Flags&works == works
}

// Close closes all sockets. A running [Conn.Run] returns an error.
func (c *Conn) Close() (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for s := range c.live {
		err = errors.Join(err, s.close())
	}
	return err
}
