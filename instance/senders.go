package instance

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/network/probe"
)

// maxSenders limits how many senders of heartbeats are remembered. It is far more than any cluster has.
const maxSenders = 1024

// probeSilentEvery is the least time between two probes of the hosts in failover.peers that have sent no heartbeat.
const probeSilentEvery = 15 * time.Second

// sender is an instance and one of its addresses.
type sender struct {
	id   heartbeat.InstanceID
	addr netip.Addr
}

// senders is the set of senders from which valid packets have arrived. It is safe for concurrent use.
type senders struct {
	mu   sync.Mutex // guards seen
	seen map[sender]bool

	probedAt time.Time // when the silent hosts were last probed; only Node.silentPeers uses it
}

// plainAddr returns an address without its zone and IPv4 mapping, so that it can be compared.
func plainAddr(a netip.Addr) netip.Addr { return a.Unmap().WithZone("") }

func (s *senders) add(id heartbeat.InstanceID, a netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seen == nil || len(s.seen) >= maxSenders { // after a flood the next heartbeats fill the set again
		s.seen = map[sender]bool{}
	}
	s.seen[sender{id, plainAddr(a)}] = true
}

// instancesAt returns the instances that have sent from one of the addresses.
func (s *senders) instancesAt(addrs []netip.Addr) (ids []heartbeat.InstanceID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for seen := range s.seen {
		if slices.ContainsFunc(addrs, func(a netip.Addr) bool { return plainAddr(a) == seen.addr }) {
			ids = append(ids, seen.id)
		}
	}
	return ids
}

// silentHosts compares failover.peers with the senders of the received packets. hosts has the addresses of each host in
// that setting.
//
// silent lists the hosts that have sent nothing from any of their addresses. Hosts without an address are left out. So
// are those with a loopback address, because many systems resolve their own host name to one.
//
// unlisted has the addresses of the peers that receive this instance's heartbeats, but send from no listed address.
func (s *senders) silentHosts(hosts map[string][]netip.Addr, peers []election.PeerView) (silent, unlisted []string) {
	var listed []heartbeat.InstanceID
	for _, host := range slices.Sorted(maps.Keys(hosts)) {
		addrs := hosts[host]
		ids := s.instancesAt(addrs)
		listed = append(listed, ids...)
		if len(addrs) > 0 && len(ids) == 0 && !slices.ContainsFunc(addrs, netip.Addr.IsLoopback) {
			silent = append(silent, host)
		}
	}

	for _, p := range peers {
		if p.Confirmed && !slices.Contains(listed, p.ID) {
			unlisted = append(unlisted, plainAddr(p.Addr.Addr()).String())
		}
	}
	slices.Sort(unlisted)
	return silent, slices.Compact(unlisted)
}

// markSecondAddresses handles peers with two addresses. If failover.peers names one of them and the peer sends from the
// other, the listed host seems silent. This function marks such hosts as seen. outcomes has the result of a probe for
// each silent host, and unlisted is the number of peers that send from no listed address.
//
// Such a host answers the probe, or refuses it if the peer listens only at its other address. After a refusal the entry
// in failover.peers is useless, which is harmless only if multicast works. No host is marked if more hosts react than
// there are unlisted peers, because then one of them is no peer.
func (s *senders) markSecondAddresses(outcomes map[netip.Addr]probe.Outcome, unlisted int, multicast bool) {
	maps.DeleteFunc(outcomes, func(_ netip.Addr, o probe.Outcome) bool {
		return o == probe.Silent || (o == probe.Refused && !multicast)
	})

	if len(outcomes) > unlisted {
		return
	}
	for a := range outcomes {
		s.add(heartbeat.InstanceID{}, a)
	}
}

// screenPacket is called for each valid packet of another instance, duplicates included. It records the sender,
// and reports whether Config.Drop discards the packet.
func (n *Node) screenPacket(from netip.AddrPort, p *heartbeat.Packet) (drop bool) {
	n.senders.add(p.Instance, from.Addr())
	return n.cfg.Drop != nil && n.cfg.Drop(from, p)
}

// silentPeers returns the hosts in failover.peers from which no heartbeat has arrived since the start, and the
// addresses of peers that may be these hosts. Only one goroutine may call it.
func (n *Node) silentPeers() (silent, unlisted []string) {
	hosts := n.broadcast.Configured()
	silent, _ = n.senders.silentHosts(hosts, nil)
	if len(silent) == 0 {
		return nil, nil
	}

	// failover.peers may name this machine. Its own packets are dropped on arrival, so its addresses are added here.
	n.senders.add(n.id, n.cache.Advertised().Addr())
	own, _ := net.InterfaceAddrs() // after an error the next call tries again
	for _, a := range own {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			n.senders.add(n.id, prefix.Addr())
		}
	}

	// A silent host may be a second address of a peer that sends from an unlisted one. A probe finds that out.
	silent, unlisted = n.senders.silentHosts(hosts, n.view().Peers)
	if len(silent) > 0 && len(unlisted) > 0 && time.Since(n.senders.probedAt) >= probeSilentEvery {
		n.senders.probedAt = time.Now()
		targets := slices.DeleteFunc(n.broadcast.Targets(), func(to netip.AddrPort) bool {
			return !slices.ContainsFunc(silent, func(host string) bool { return hosts[host][0] == to.Addr() })
		})
		go n.probeSilent(targets, len(unlisted))
	}
	return silent, unlisted
}

// probeSilent probes hosts in failover.peers that have sent no heartbeat, to find those that are second addresses of
// running peers. unlisted is the number of peers that send from no listed address. It returns within a few seconds.
func (n *Node) probeSilent(targets []netip.AddrPort, unlisted int) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()

	results := make([]probe.Outcome, len(targets))
	var wg sync.WaitGroup
	for i, to := range targets {
		wg.Go(func() { results[i] = probe.Reach(ctx, n.ownAddress(), to, netip.AddrPort{}).Heartbeat })
	}
	wg.Wait()

	outcomes := map[netip.Addr]probe.Outcome{}
	for i, to := range targets {
		outcomes[to.Addr()] = results[i]
	}
	n.senders.markSecondAddresses(outcomes, unlisted, n.listen.Heard().Group < n.settings.Down())
}
