package instance

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// maxSenders limits the source addresses that are remembered. It is far more than any cluster has.
const maxSenders = 1024

// senders is the set of addresses from which valid packets have arrived. It is safe for concurrent use.
type senders struct {
	mu   sync.Mutex // guards seen
	seen map[netip.Addr]bool
}

func (s *senders) add(a netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seen == nil || len(s.seen) >= maxSenders { // after a flood the next heartbeats fill the set again
		s.seen = map[netip.Addr]bool{}
	}
	s.seen[a.Unmap().WithZone("")] = true
}

// silent returns those of the hosts that have addresses, but have sent nothing from any of them. Loopback addresses
// are exempt, because many systems resolve their own host name to one.
func (s *senders) silent(hosts map[string][]netip.Addr) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	hasSent := func(a netip.Addr) bool { return a.IsLoopback() || s.seen[a.WithZone("")] }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(hosts)), func(host string) bool {
		return len(hosts[host]) == 0 || slices.ContainsFunc(hosts[host], hasSent)
	})
}

// screenPacket is called for each valid packet of another instance, duplicates included. It records the sender,
// and reports whether Config.Drop discards the packet.
func (n *Node) screenPacket(from netip.AddrPort, p *heartbeat.Packet) (drop bool) {
	n.senders.add(from.Addr())
	return n.o.Drop != nil && n.o.Drop(from, p)
}

// silentPeers returns the hosts in failover.peers from which no heartbeat has arrived since the start.
func (n *Node) silentPeers() []string {
	hosts := n.broadcast.Configured()
	if len(n.senders.silent(hosts)) == 0 {
		return nil
	}
	// The list may contain this instance, whose own packets are dropped.
	n.senders.add(n.cache.Advertised().Addr())
	own, _ := net.InterfaceAddrs() // after an error the next call tries again
	for _, a := range own {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			n.senders.add(prefix.Addr())
		}
	}
	return n.senders.silent(hosts)
}
