package vipholder

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/service/vip"
)

// host adds and removes floating addresses on this machine. It adds them as /32 or /128, so that a floating
// address never becomes the machine's primary address and its removal never takes the network's route with
// it.
//
// If the machine has no other address in that network, host also adds a route to the network. For IPv4 that
// route has a low priority, and disappears with the address.
type host struct {
	// hasRegular is true for a floating address if this machine has a regular address in the same network. It stays
	// true, because the regular address can vanish briefly, for example during a DHCP renewal.
	hasRegular map[vip.Address]bool
}

// routeMetric is the metric of the IPv4 route that is added for a floating address's network. It is high, so
// that the kernel prefers any other route.
const routeMetric = 1 << 16

// check returns an error if this machine cannot have the floating addresses. It changes nothing.
func check(list []vip.Address) error {
	hdr := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	caps := [2]unix.CapUserData{}
	const need = 1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_NET_RAW
	if err := unix.Capget(&hdr, &caps[0]); err == nil && caps[0].Effective&need != need {
		return errors.New("floating addresses need the capabilities CAP_NET_ADMIN and CAP_NET_RAW; " +
			"run as root, or use " + shell.Plain(shell.Systemctl("edit")) + " to add these lines to [Service]: " +
			"'AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW', 'CapabilityBoundingSet=CAP_NET_ADMIN CAP_NET_RAW' " +
			"and 'RestrictAddressFamilies=AF_PACKET'")
	}
	return CheckPlace(list)
}

// CheckPlace returns an error if this machine lacks the interface of a floating address, or has it as a regular one.
func CheckPlace(list []vip.Address) error {
	regular, err := regularAddresses()
	if err != nil {
		return fmt.Errorf("cannot list the addresses of this machine: %w", err)
	}

	for _, c := range interfacesOf(list) {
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

// set implements system.set. It also adds the route to the network of an address if the machine has none.
func (h host) set(list []vip.Address, life time.Duration, late func() bool) (held []vip.Address, err error) {
	cards := interfacesOf(list)
	regular := sync.OnceValues(regularAddresses)
	var requests []*request

	for _, c := range cards {
		// A missing interface is no error, so that the addresses on the other interfaces are still served. It is an
		// error if all are missing, or if a lookup has failed for another reason.
		if !c.exists() && (!c.isMissing() || !slices.ContainsFunc(cards, netInterface.exists)) {
			err = cmp.Or(err, c.lookupError())
		}

		for _, a := range c.usableAddresses() {
			if h.needsRoute(a) {
				others, _ := regular() // after an error the list is empty
				h.hasRegular[a] = hasNetwork(c, a, others)
				if h.hasRegular[a] && a.Prefix.Addr().Is6() {
					// While the machine had no regular address there, the floating one may have been added with its
					// network's prefix. A renewal would not change that prefix, so remove the address first.
					requests = append(requests, &request{Address: a, index: c.Index, bits: a.Prefix.Bits()})
				}
			}
			requests = append(requests, h.renewal(c, a, life))
		}
	}

	if failed := execute(requests, late); failed != nil {
		return nil, fmt.Errorf("add the floating addresses: %w", failed)
	}

	routes := map[route]netip.Addr{}
	for _, r := range requests {
		if r.life == 0 { // a removal
			continue
		}
		if r.err != nil {
			err = cmp.Or(err, fmt.Errorf("add %v: %w", r.Address, r.err))
			continue
		}

		held = append(held, r.Address)
		if ip := r.Prefix.Addr(); ip.Is4() && h.needsRoute(r.Address) {
			routes[route{r.index, r.Prefix.Masked()}] = ip
		}
	}

	for r, from := range routes {
		err = cmp.Or(err, r.add(from))
	}
	return held, err
}

// needsRoute reports whether this machine needs a route to the network of a floating address, because it has no regular
// address there.
func (h host) needsRoute(a vip.Address) bool { return !a.Prefix.IsSingleIP() && !h.hasRegular[a] }

// hasNetwork reports whether one of the regular addresses connects an interface to the network of a floating address.
func hasNetwork(c netInterface, a vip.Address, regular []netlink.Addr) bool {
	return slices.ContainsFunc(regular, func(o netlink.Addr) bool {
		ones, bits := o.Mask.Size()
		return o.LinkIndex == c.Index && ones < bits && o.Contains(a.Prefix.Addr().AsSlice())
	})
}

// renewal returns the request that adds or renews a floating address.
func (h host) renewal(c netInterface, a vip.Address, life time.Duration) *request {
	ip := a.Prefix.Addr()
	r := &request{Address: a, index: c.Index, bits: ip.BitLen(), flags: unix.IFA_F_NOPREFIXROUTE, life: life}
	if ip.Is6() {
		if h.needsRoute(a) { // add the address with its network, so that the kernel adds and removes the route too
			r.bits = a.Prefix.Bits()
			r.flags = 0
		}
		r.flags |= unix.IFA_F_NODAD // the address is usable at once, because the kernel does not check for duplicates
	}
	return r
}

// route leads to an IPv4 network through the interface with that index.
type route struct {
	index int
	to    netip.Prefix
}

// add adds the route with a floating address as its source. The kernel removes it together with that address.
func (r route) add(from netip.Addr) error {
	err := netlink.RouteReplace(&netlink.Route{
		LinkIndex: r.index,
		Scope:     netlink.SCOPE_LINK,
		Dst:       &net.IPNet{IP: r.to.Addr().AsSlice(), Mask: net.CIDRMask(r.to.Bits(), 32)},
		Src:       from.AsSlice(),
		Priority:  routeMetric,
	})
	if err != nil && !errors.Is(err, unix.ENETDOWN) { // Unfit reports an interface that is down
		return fmt.Errorf("add the route to %v: %w", r.to, err)
	}
	return nil
}

// remove removes floating addresses from this machine. It tries both the host prefix (/32 or /128) and the
// network's prefix, which an IPv6 address has if it needs a route, and which an operator may have used.
func (host) remove(list []vip.Address) (err error) {
	var requests []*request
	for _, c := range interfacesOf(list) {
		if !c.exists() && !c.isMissing() {
			err = cmp.Or(err, c.lookupError())
		}

		// Addresses that are not usable need no removal. They vanished with their interface, or when its IPv6 was
		// turned off.
		for _, a := range c.usableAddresses() {
			for _, bits := range []int{a.Prefix.Addr().BitLen(), a.Prefix.Bits()} {
				requests = append(requests, &request{Address: a, index: c.Index, bits: bits})
			}
		}
	}

	if failed := execute(requests, func() bool { return false }); failed != nil {
		return fmt.Errorf("remove the floating addresses: %w", failed)
	}

	for _, r := range requests {
		if r.err != nil && !errors.Is(r.err, unix.EADDRNOTAVAIL) {
			err = cmp.Or(err, fmt.Errorf("remove %v: %w", r.Address, r.err))
		}
	}
	return err
}
