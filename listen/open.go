package listen

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/interlok-ha/interlok-ha/internal/network/mcast"
)

// Open joins a multicast group, IPv4 or IPv6, and returns a connection that is both a [Conn] and a
// [github.com/interlok-ha/interlok-ha/broadcast.Conn]. One Service of each package can share it. The caller closes it.
//
// iface names the network interface, like the setting failover.interface. If it is empty, Open uses the interface of
// the route to the group. With "lo" the packets stay on this machine. They have a TTL of 1, so they pass no router.
//
// The connection also receives unicast packets, on the group's port if that is free, and otherwise on any. A peer finds
// the address in [Received.From].
//
// The connection follows a change of the interface's address only while its Run runs. So a program that only sends
// should call Run too, with a function that does nothing.
func Open(group netip.AddrPort, iface string) (interface {
	Run(ctx context.Context, fn func(b []byte, from netip.AddrPort, multicast bool)) error
	Multicast(b []byte) error
	Unicast(b []byte, to netip.AddrPort) error
	Close() error
}, error,
) {
	if !group.Addr().IsMulticast() || group.Port() == 0 {
		return nil, fmt.Errorf("listen: open %v: a group needs a multicast address and a port, as in 239.255.27.1:2710",
			group)
	}
	conn, err := mcast.Open(mcast.Config{Group: group.Addr(), Port: group.Port(), Interface: iface, TTL: 1})
	if err != nil {
		return nil, fmt.Errorf("listen: open %v: %w", group, err)
	}
	return conn, nil
}
