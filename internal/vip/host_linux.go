package vip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/packet"
	"github.com/vishvananda/netlink"
	"golang.org/x/net/ipv6"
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
	there, err := addresses()
	if err != nil {
		return fmt.Errorf("cannot list the addresses of this machine: %w", err)
	}
	for _, a := range list {
		if _, err := net.InterfaceByName(a.Interface); err != nil {
			return fmt.Errorf("%v: there is no interface %q on this machine", a, a.Interface)
		}
		for _, o := range there {
			if !isFloating(o) && o.IP.Equal(a.Prefix.Addr().AsSlice()) {
				return fmt.Errorf("%v: this machine has that address already as a regular address; remove it from the machine's network settings, because interlok-ha adds it on the master only", a)
			}
		}
	}
	return nil
}

func addresses() (list []netlink.Addr, err error) {
	for {
		list, err = netlink.AddrList(nil, netlink.FAMILY_ALL)
		if !errors.Is(err, netlink.ErrDumpInterrupted) { // ask again, because an address has changed during the query
			return list, err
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

func (h host) set(a Address, life time.Duration, late func() bool) error {
	ifi, err := net.InterfaceByName(a.Interface)
	if err != nil {
		return fmt.Errorf("%v: %w", a, err)
	}
	ip, was := a.Prefix.Addr(), h.own[a]
	list, _ := addresses() // after an error the list is empty, and h.own[a] stays as it was
	h.own[a] = was || slices.ContainsFunc(list, func(o netlink.Addr) bool {
		ones, bits := o.Mask.Size()
		return !isFloating(o) && o.LinkIndex == ifi.Index && ones < bits && o.Contains(ip.AsSlice())
	})
	route, alone := a.Prefix.Bits() < ip.BitLen() && !h.own[a], a.addr(ifi.Index, ip.BitLen())
	n := alone
	if ip.Is6() {
		if route { // add the address with its network, so that the kernel adds and removes the route too
			n = a.addr(ifi.Index, a.Prefix.Bits())
		} else if !was && a.Prefix.Bits() < ip.BitLen() { // the machine has just got an address of its own in that network
			_ = netlink.AddrDel(nil, a.addr(ifi.Index, a.Prefix.Bits()))
		}
		n.Flags = unix.IFA_F_NODAD // the address is usable at once, because the kernel does not check for duplicates
	}
	// Set only the valid lifetime, after which the kernel removes the address. The preferred lifetime stays
	// 0, so that the machine does not use the address as the source of its own connections.
	n.ValidLft = int(life / time.Second)
	if n == alone {
		n.Flags |= unix.IFA_F_NOPREFIXROUTE
	}
	err = replace(n, late)
	if err == nil && route && ip.Is4() {
		err = netlink.RouteReplace(&netlink.Route{LinkIndex: ifi.Index, Scope: netlink.SCOPE_LINK, Src: n.IP, Priority: routeMetric,
			Dst: &net.IPNet{IP: a.Prefix.Masked().Addr().AsSlice(), Mask: net.CIDRMask(a.Prefix.Bits(), 32)}})
	}
	if err != nil {
		return fmt.Errorf("add %v: %w", a, err)
	}
	return nil
}

// replace adds or renews an address, unless it is too late for that. It opens its socket first, so that nothing
// that can block lies between the check and the request.
func replace(n *netlink.Addr, late func() bool) error {
	kernel, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer kernel.Close()
	if late() {
		return errLate
	}
	return kernel.AddrReplace(nil, n)
}

// remove removes a floating address from this machine. It tries both the host prefix (/32 or /128) and the
// network's prefix, which earlier releases used.
func (host) remove(a Address) error {
	ifi, err := net.InterfaceByName(a.Interface)
	if err != nil { // the address has gone together with its interface
		return nil
	}
	for _, ones := range []int{a.Prefix.Addr().BitLen(), a.Prefix.Bits()} {
		if err := netlink.AddrDel(nil, a.addr(ifi.Index, ones)); err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
			return fmt.Errorf("remove %v: %w", a, err)
		}
	}
	return nil
}

// announce tells the local network that this machine has the floating address, by gratuitous ARP or an IPv6
// neighbour advertisement. If probe is true, it checks for an address conflict instead, and returns the other
// machine's MAC address.
func (host) announce(a Address, probe bool, late func() bool) (net.HardwareAddr, error) {
	ifi, err := net.InterfaceByName(a.Interface)
	if err != nil || len(ifi.HardwareAddr) != 6 { // loopback and tunnels have no neighbours to inform
		return nil, err
	}
	if a.Prefix.Addr().Is4() {
		return announce4(ifi, a.Prefix.Addr(), probe, late)
	}
	return announce6(ifi, a.Prefix.Addr(), probe, late)
}

// answerTime is how long to wait for another machine to answer that it has an address.
const answerTime = time.Second

func announce4(ifi *net.Interface, ip netip.Addr, probe bool, late func() bool) (net.HardwareAddr, error) {
	// arp.Dial would refuse an interface that has no IPv4 address.
	c, err := packet.Listen(ifi, packet.Datagram, unix.ETH_P_ARP, nil)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(answerTime))
	sender := ip
	if probe { // send a probe without a source address (RFC 5227), because this machine may have no other address
		sender = netip.IPv4Unspecified()
	}
	p, err := arp.NewPacket(arp.OperationRequest, ifi.HardwareAddr, sender, make(net.HardwareAddr, 6), ip)
	if err != nil {
		return nil, err
	}
	b, err := p.MarshalBinary()
	if err != nil {
		return nil, err
	}
	if late() {
		return nil, errLate
	}
	_, err = c.WriteTo(b, &packet.Addr{HardwareAddr: net.HardwareAddr{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}})
	for n := 0; probe && err == nil; {
		if n, _, err = c.ReadFrom(b); err != nil || p.UnmarshalBinary(b[:n]) != nil {
			continue
		}
		if p.Operation == arp.OperationReply && p.SenderIP == ip && !isOwn(p.SenderHardwareAddr) {
			return p.SenderHardwareAddr, nil
		}
	}
	return nil, err
}

// announce6 sends a neighbour advertisement, or a solicitation if probe is true. Both have these fields, by
// offset and size in bytes (RFC 4861 §4.3 and §4.4):
//
//	 0   1  type: 135 = solicitation, 136 = advertisement
//	 1   3  zeros; the kernel fills in the checksum
//	 4   4  flags: 0x20 in the first byte = replace the hardware address that a neighbour has stored
//	 8  16  the target IP address
//	24   1  option type: 1 = hardware address of the sender, 2 = hardware address of the target
//	25   1  option length: 1, in units of 8 bytes
//	26   6  the hardware address
func announce6(ifi *net.Interface, ip netip.Addr, probe bool, late func() bool) (net.HardwareAddr, error) {
	c, err := net.ListenIP("ip6:ipv6-icmp", nil)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(answerTime))
	b := slices.Concat([]byte{136, 0, 0, 0, 0x20, 0, 0, 0}, ip.AsSlice(), []byte{2, 1}, ifi.HardwareAddr)
	to := &net.IPAddr{IP: net.IPv6linklocalallnodes, Zone: fmt.Sprint(ifi.Index)} // a number, because package net may confuse the name with an earlier interface
	if probe {
		b[0], b[4], b[24] = 135, 0, 1
		to.IP = append(net.ParseIP("ff02::1:ff00:0")[:13], ip.AsSlice()[13:]...) // the group that each owner of the address has joined
	}
	if err = ipv6.NewPacketConn(c).SetMulticastHopLimit(255); err != nil { // neighbours ignore all other hop limits
		return nil, err
	}
	if late() {
		return nil, errLate
	}
	_, err = c.WriteTo(b, to)
	for n := 0; probe && err == nil; {
		if n, err = c.Read(b); n == len(b) && b[0] == 136 && netip.AddrFrom16([16]byte(b[8:])) == ip && b[24] == 2 && !isOwn(b[26:]) {
			return b[26:], nil
		}
	}
	return nil, err
}

// isOwn reports whether a MAC address belongs to this machine. Linux answers ARP requests on all its
// interfaces, so a reply from such an address does not indicate an IP address conflict.
func isOwn(mac net.HardwareAddr) bool {
	own, _ := net.Interfaces()
	return slices.ContainsFunc(own, func(i net.Interface) bool { return slices.Equal(i.HardwareAddr, mac) })
}

// hasCarrier requests the flags of one interface. Package net would list all interfaces for that.
func hasCarrier(name string) bool {
	link, err := netlink.LinkByName(name)
	return err == nil && link.Attrs().RawFlags&unix.IFF_RUNNING != 0
}
