// Package source makes a connection to a peer come from the address by which the peers know this machine, because their
// firewalls admit only that one. The kernel may prefer another address of the same network, such as one from IPv6
// autoconfiguration.
package source

import (
	"context"
	"net"
	"net/netip"
)

// Dial connects to a peer by "tcp" or "udp". It binds to own only if the kernel would choose another address of the
// same interface and the same network. In all other cases, and if own is zero, the routes decide, so that a peer
// which is reached through another interface or network can answer.
func Dial(ctx context.Context, d net.Dialer, network string, own netip.Addr, to netip.AddrPort) (net.Conn, error) {
	if prefersSibling(own, to) {
		from := netip.AddrPortFrom(own, 0)
		d.LocalAddr = net.TCPAddrFromAddrPort(from)
		if network == "udp" {
			d.LocalAddr = net.UDPAddrFromAddrPort(from)
		}
	}
	return d.DialContext(ctx, network, to.String())
}

// prefersSibling reports whether the kernel would send to a peer from another address in the network of own.
// It sends nothing.
func prefersSibling(own netip.Addr, to netip.AddrPort) bool {
	if !own.IsGlobalUnicast() {
		return false
	}

	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		return false
	}

	chosen := conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
	_ = conn.Close()
	return chosen != own && shareNetwork(own, chosen)
}

// shareNetwork reports whether one interface has both addresses, and the network of one contains the other. The
// networks need not be equal, because DHCPv6 assigns an address as /128.
func shareNetwork(a, b netip.Addr) bool {
	cards, _ := net.Interfaces() // after an error nothing is found
	for _, card := range cards {
		networks := map[netip.Addr]netip.Prefix{}
		addrs, _ := card.Addrs()
		for _, addr := range addrs {
			if p, err := netip.ParsePrefix(addr.String()); err == nil {
				networks[p.Addr()] = p
			}
		}
		if networks[a].Overlaps(networks[b]) { // a prefix that is missing overlaps nothing
			return true
		}
	}
	return false
}
