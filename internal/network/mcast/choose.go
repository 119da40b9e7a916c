package mcast

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// host describes the network interfaces and routes of this machine, from which the interface for
// heartbeats is chosen.
type host struct {
	cards []card
	// route returns the local address from which the kernel would send to a multicast group. It sends
	// nothing.
	route func(group netip.AddrPort) (netip.Addr, error)
}

type card struct {
	name  string
	index int
	flags net.Flags
	addrs []netip.Prefix // the interface's addresses, with the prefix lengths of their networks
	never []netip.Addr   // floating addresses, from which heartbeats must not be sent
}

func thisHost(never ...netip.Addr) (host, error) {
	ifis, err := net.Interfaces()
	if err != nil {
		return host{}, fmt.Errorf("cannot list network interfaces: %w", err)
	}
	h := host{route: kernelRoute}
	for _, ifi := range ifis {
		h.cards = append(h.cards, cardOf(ifi, never))
	}
	return h, nil
}

// cardOf reads the addresses of an interface. On Linux each call fetches those of all interfaces from the kernel.
func cardOf(ifi net.Interface, never []netip.Addr) card {
	c := card{name: ifi.Name, index: ifi.Index, flags: ifi.Flags, never: never}
	addrs, _ := ifi.Addrs() // an error means that the interface has just disappeared
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			c.addrs = append(c.addrs, p)
		}
	}
	return c
}

func kernelRoute(group netip.AddrPort) (netip.Addr, error) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(group))
	if err != nil {
		return netip.Addr{}, err
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), nil
}

// choose returns the network interface for heartbeats. If name is empty, it picks the interface of the
// kernel's route to the group. If there is no such route, it picks the only usable interface, and fails if
// there are several.
func (h host) choose(group netip.Addr, port uint16, name string) (Interface, error) {
	if name != "" {
		return h.named(group, name)
	}

	addr, err := h.route(netip.AddrPortFrom(group, port))
	if err != nil {
		// A route lookup for a link-local IPv6 group fails unless it names an interface. Use the interface
		// that has an IPv6 address, if there is exactly one.
		if group.Is6() && group.IsLinkLocalMulticast() {
			fits := func(c card) bool { return c.addr(group).IsValid() && c.usable(false) == nil }
			if i, ok := h.only(group, fits); ok {
				return i, nil
			}
		}

		// There is no route to the group, so use the only usable interface, if there is exactly one. An
		// interface that has no address is still a candidate, because it may soon get one. Loopback is a
		// candidate only if there is no other interface.
		isCandidate := func(c card) bool {
			if c.usable(false) == nil {
				return true
			}
			return len(h.cards) == 1 && group.Is4() && c.usable(true) == nil
		}
		if i, ok := h.only(group, isCandidate); ok {
			return i, nil
		}
		return Interface{}, h.withAdvice(group, fmt.Errorf("cannot find the interface for group %v: %w", group, err))
	}

	for _, c := range h.cards {
		if _, ok := c.network(addr); !ok || (addr.Zone() != "" && addr.Zone() != c.name) {
			continue
		}

		if err := c.usable(false); err != nil {
			return Interface{}, h.withAdvice(group, fmt.Errorf("the route to group %v leads to %s, which %w", group, c.name, err))
		}
		if slices.Contains(c.never, addr) {
			return h.named(group, c.name)
		}
		return Interface{c.name, c.index, c.zoned(addr)}, nil
	}
	return Interface{}, h.withAdvice(group, fmt.Errorf("the route to group %v uses the local address %v, which no interface has", group, addr))
}

// named returns the interface with the given name. On every system "lo" means the loopback interface.
func (h host) named(group netip.Addr, name string) (Interface, error) {
	i := slices.IndexFunc(h.cards, func(c card) bool { return c.name == name })
	if i < 0 && name == "lo" { // macOS and the BSDs call it lo0, and Windows has yet another name
		i = slices.IndexFunc(h.cards, func(c card) bool { return c.flags&net.FlagLoopback != 0 })
	}
	if i < 0 {
		return Interface{}, h.withAdvice(group, fmt.Errorf("there is no interface %q", name))
	}
	c := h.cards[i]
	if err := c.usable(true); err != nil {
		return Interface{}, h.withAdvice(group, fmt.Errorf("interface %s %w", name, err))
	}
	a := c.addr(group)
	if !a.IsValid() {
		return Interface{}, h.withAdvice(group, fmt.Errorf("interface %s has no %s address", name, family(group)))
	}
	return Interface{c.name, c.index, a}, nil
}

// usable returns nil if the interface can carry multicast, and otherwise the reason why not. Loopback is
// accepted only if the user has named it, because heartbeats on it never reach other machines.
func (c card) usable(byName bool) error {
	switch {
	case c.flags&net.FlagUp == 0:
		return errors.New("is down")
	case c.flags&net.FlagLoopback != 0:
		if !byName {
			return errors.New("keeps all packets on this machine")
		}
	case c.flags&net.FlagMulticast == 0:
		return errors.New("cannot do multicast")
	}
	return nil
}

// addr picks the interface's source address for sending to the multicast group. For IPv6, it prefers a
// link-local address for a link-local group, and a routable address for any other group.
func (c card) addr(group netip.Addr) (spare netip.Addr) {
	for _, p := range c.addrs {
		switch a := p.Addr(); {
		case a.Is4() != group.Is4() || slices.Contains(c.never, a):
		case a.Is4() || a.IsLinkLocalUnicast() == group.IsLinkLocalMulticast():
			return c.zoned(a)
		case !spare.IsValid():
			spare = c.zoned(a)
		}
	}
	return spare
}

// zoned adds the interface's name as the zone of a link-local IPv6 address. It returns other addresses
// unchanged.
func (c card) zoned(a netip.Addr) netip.Addr {
	if a.Is6() && a.IsLinkLocalUnicast() {
		return a.WithZone(c.name)
	}
	return a
}

// network returns the given address with its prefix length, or false if it is not on this interface.
func (c card) network(a netip.Addr) (p netip.Prefix, ok bool) {
	i := slices.IndexFunc(c.addrs, func(p netip.Prefix) bool { return p.Addr() == a.WithZone("") })
	if i < 0 {
		return p, false
	}
	return c.addrs[i], true
}

// only finds the one interface that the predicate accepts. It returns false if there are none or several, or
// if the interface has no source address for the group.
func (h host) only(group netip.Addr, fits func(card) bool) (Interface, bool) {
	i := slices.IndexFunc(h.cards, fits)
	if i < 0 || slices.ContainsFunc(h.cards[i+1:], fits) {
		return Interface{}, false
	}
	c := h.cards[i]
	a := c.addr(group)
	return Interface{c.name, c.index, a}, a.IsValid()
}

// withAdvice adds to err a suggestion of which interface or multicast group to configure instead.
func (h host) withAdvice(group netip.Addr, err error) error {
	can := func(group netip.Addr) bool {
		return slices.ContainsFunc(h.cards, func(c card) bool { return c.addr(group).IsValid() && c.usable(false) == nil })
	}
	if six := netip.MustParseAddr("ff02::2710"); group.Is4() && !can(group) && can(six) {
		return fmt.Errorf("%w; no interface has an IPv4 address; if the network has only IPv6, write failover.group=%v on all instances", err, six)
	}

	var names []string
	for _, c := range h.cards {
		a := c.addr(group)
		loopback := c.flags&net.FlagLoopback != 0
		if !a.IsValid() || c.usable(true) != nil {
			continue
		}
		if group.Is6() && loopback {
			continue // skip loopback, because most systems have no IPv6 multicast there
		}

		note := ""
		if loopback {
			note = ", this machine only"
		}
		names = append(names, fmt.Sprintf("%s (%v%s)", c.name, a.WithZone(""), note))
	}

	if len(names) == 0 {
		return fmt.Errorf("%w; no interface is up with multicast and an %s address: set one up and name it with failover.interface", err, family(group))
	}
	return fmt.Errorf("%w; choose one with failover.interface: %s", err, strings.Join(names, ", "))
}

func family(a netip.Addr) string {
	if a.Is4() {
		return "IPv4"
	}
	return "IPv6"
}

// Choose returns the interface that [Open] would use, without keeping any socket open. The excluded
// addresses are never chosen as the source address.
func Choose(group netip.Addr, port uint16, name string, exclude ...netip.Addr) (Interface, error) {
	here, err := thisHost(exclude...)
	if err != nil {
		return Interface{}, err
	}
	return here.choose(group.Unmap(), port, name)
}

// CardOf returns the name of this host's interface with the address a, or "" if none has it.
func CardOf(a netip.Addr) (string, error) {
	here, err := thisHost()
	for _, c := range here.cards {
		if _, ok := c.network(a.Unmap()); ok {
			return c.name, nil
		}
	}
	return "", err
}
