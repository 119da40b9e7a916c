package vip

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// host adds and removes floating addresses on this machine. It adds them as /32 or /128, so that a floating
// address never becomes the machine's primary address and its removal never takes the network's route with
// it.
//
// If the machine has no other address in that network, host also adds a route to the network. For IPv4 that
// route has a low priority, and disappears with the address.
type host struct {
	// own is true for a floating address if this machine has a regular address in the same network. It stays
	// true, because the regular address can vanish briefly, for example during a DHCP renewal.
	own map[Address]bool
}

// routeMetric is the metric of the IPv4 route that is added for a floating address's network. It is high, so
// that the kernel prefers any other route.
const routeMetric = 1 << 16

// check returns an error if this machine cannot have the floating addresses. It changes nothing.
func check(list []Address) error {
	hdr, caps := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
	const need = 1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_NET_RAW
	if err := unix.Capget(&hdr, &caps[0]); err == nil && caps[0].Effective&need != need {
		return errors.New("floating addresses need the capabilities CAP_NET_ADMIN and CAP_NET_RAW; run as root, or use systemctl edit to add these lines to [Service]: 'AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW', 'CapabilityBoundingSet=CAP_NET_ADMIN CAP_NET_RAW' and 'RestrictAddressFamilies=AF_PACKET'")
	}
	return CheckPlace(list)
}

// CheckPlace returns an error if this machine lacks the interface of a floating address, or has it as a regular one.
func CheckPlace(list []Address) error {
	regular, err := regularAddresses()
	if err != nil {
		return fmt.Errorf("cannot list the addresses of this machine: %w", err)
	}
	for _, c := range cardsOf(list) {
		if c.err != nil {
			return c.lookupError()
		}
	}
	for _, a := range list {
		if slices.ContainsFunc(regular, func(o netlink.Addr) bool { return o.IP.Equal(a.Prefix.Addr().AsSlice()) }) {
			return fmt.Errorf("%v: this machine has that address already as a regular address; remove it from the "+
				"machine's network settings, because interlok-ha adds it on the master only", a)
		}
	}
	return nil
}

// regularAddresses returns the addresses of this machine that are not floating ones.
func regularAddresses() (list []netlink.Addr, err error) {
	for {
		list, err = netlink.AddrList(nil, netlink.FAMILY_ALL)
		if !errors.Is(err, netlink.ErrDumpInterrupted) { // ask again, because an address has changed during the query
			return slices.DeleteFunc(list, isFloating), err
		}
	}
}

// isFloating reports whether an address looks like one that interlok-ha added, possibly before a crash. Such
// an address has a limited lifetime and the kernel's flag "deprecated".
func isFloating(a netlink.Addr) bool {
	return a.Flags&(unix.IFA_F_PERMANENT|unix.IFA_F_DEPRECATED) == unix.IFA_F_DEPRECATED
}

// addr returns the floating address in the form that package netlink expects. ones is the prefix length.
func (a Address) addr(index, ones int) *netlink.Addr {
	ip := a.Prefix.Addr()
	return &netlink.Addr{IPNet: &net.IPNet{IP: ip.AsSlice(), Mask: net.CIDRMask(ones, ip.BitLen())}, LinkIndex: index}
}

func (h host) set(list []Address, life time.Duration, late func() bool) (held []Address, err error) {
	// Open the socket first, so that nothing that can block lies between a call of late and its request.
	kernel, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, err
	}
	defer kernel.Close()
	cards := cardsOf(list)
	for _, c := range cards {
		// A missing interface does not keep the others from serving. If all are missing, the master is of no use.
		if c.err != nil && (!c.isMissing() || !slices.ContainsFunc(cards, card.exists)) {
			err = cmp.Or(err, c.lookupError())
		}
	}
	var regular []netlink.Addr
	if slices.ContainsFunc(list, func(a Address) bool { return !h.own[a] }) {
		regular, _ = regularAddresses() // after an error the list is empty, and h.own stays as it was
	}
	for _, c := range cards {
		routes := map[netip.Prefix]netip.Addr{} // the source address for each network that needs a route
		for _, a := range c.takes() {
			needsRoute := h.needsRoute(kernel, c, a, regular)
			if late() {
				return held, errLate
			}
			if failed := kernel.AddrReplace(nil, a.request(c.Index, life, needsRoute)); failed != nil {
				err = cmp.Or(err, fmt.Errorf("add %v: %w", a, failed))
				continue
			}
			held = append(held, a)
			if needsRoute && a.Prefix.Addr().Is4() && c.Flags&net.FlagUp != 0 {
				routes[a.Prefix.Masked()] = a.Prefix.Addr()
			}
		}
		for network, from := range routes {
			err = cmp.Or(err, addRoute(kernel, c, network, from))
		}
	}
	return held, err
}

// needsRoute reports whether only the floating address connects this machine to its network. It updates h.own.
func (h host) needsRoute(kernel *netlink.Handle, c card, a Address, regular []netlink.Addr) bool {
	if h.own[a] || a.Prefix.IsSingleIP() {
		return false
	}
	h.own[a] = slices.ContainsFunc(regular, func(o netlink.Addr) bool {
		ones, bits := o.Mask.Size()
		return o.LinkIndex == c.Index && ones < bits && o.Contains(a.Prefix.Addr().AsSlice())
	})
	if h.own[a] && a.Prefix.Addr().Is6() { // it may have been added with its network, which a renewal does not change
		_ = kernel.AddrDel(nil, a.addr(c.Index, a.Prefix.Bits()))
	}
	return !h.own[a]
}

// request returns what adds or renews the floating address on an interface.
func (a Address) request(index int, life time.Duration, needsRoute bool) *netlink.Addr {
	ip := a.Prefix.Addr()
	n := a.addr(index, ip.BitLen())
	n.Flags = unix.IFA_F_NOPREFIXROUTE
	if ip.Is6() {
		if needsRoute { // add the address with its network, so that the kernel adds and removes the route too
			n = a.addr(index, a.Prefix.Bits())
		}
		n.Flags |= unix.IFA_F_NODAD // the address is usable at once, because the kernel does not check for duplicates
	}
	// Set only the valid lifetime, after which the kernel removes the address. The preferred lifetime stays
	// 0, so that the machine does not use the address as the source of its own connections.
	n.ValidLft = int(life / time.Second)
	return n
}

// addRoute adds the route to an IPv4 network. The kernel removes it together with its source address.
func addRoute(kernel *netlink.Handle, c card, network netip.Prefix, from netip.Addr) error {
	err := kernel.RouteReplace(&netlink.Route{
		LinkIndex: c.Index,
		Scope:     netlink.SCOPE_LINK,
		Dst:       &net.IPNet{IP: network.Addr().AsSlice(), Mask: net.CIDRMask(network.Bits(), 32)},
		Src:       from.AsSlice(),
		Priority:  routeMetric,
	})
	if err != nil {
		return fmt.Errorf("add the route to %v on %s: %w", network, c.Name, err)
	}
	return nil
}

// remove removes floating addresses from this machine. It tries both the host prefix (/32 or /128) and the
// network's prefix, which earlier releases used.
func (host) remove(list []Address) error {
	kernel, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer kernel.Close()
	for _, c := range cardsOf(list) {
		if c.err != nil && !c.isMissing() {
			err = cmp.Or(err, c.lookupError())
		}
		for _, a := range c.takes() { // the others have gone together with their interface, or with its IPv6
			for _, ones := range []int{a.Prefix.Addr().BitLen(), a.Prefix.Bits()} {
				failed := kernel.AddrDel(nil, a.addr(c.Index, ones))
				if failed != nil && !errors.Is(failed, unix.EADDRNOTAVAIL) {
					err = cmp.Or(err, fmt.Errorf("remove %v: %w", a, failed))
				}
			}
		}
	}
	return err
}
