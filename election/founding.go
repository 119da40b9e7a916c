package election

import (
	"net/netip"
	"slices"
)

// An empty disk does not show that the cluster is new: its other machines may be off, or behind a firewall. So the
// caller declares whether this instance may found the cluster. See PROTOCOL.md §6.11.

// Founding says when an instance that knows of no term may become the first master of its cluster.
type Founding uint8

// These are the values of Config.Founding.
const (
	FoundByVotes Founding = iota // as soon as it has the votes
	FoundWithAll                 // only while it is in contact with all [Founders]
	FoundNever                   // never, because the cluster exists already
)

// Founders is the input that lists the machines with which the cluster was set up, for [FoundWithAll].
type Founders struct {
	// Others has the addresses of each machine except this one. A machine without an address counts as absent.
	Others [][]netip.Addr
}

// awaitsCluster reports whether this instance knows nothing of its cluster, and must not found it.
func (m *tenure) awaitsCluster() bool {
	if m.cfg.Founding == FoundByVotes || m.agreed() || m.disk.Reigned > 0 || !m.on(RuleFounding) {
		return false
	}
	return m.cfg.Founding == FoundNever || !m.foundersAreHere()
}

// foundersAreHere reports whether this instance is in contact with all founders. They are new then, because it would
// have learned of a term from any other. It counts the votes too, since one name may stand for several machines.
func (m *tenure) foundersAreHere() bool {
	if m.founders == nil {
		return false
	}
	for _, addrs := range m.founders.Others {
		if !slices.ContainsFunc(m.peers, func(p *peer) bool { return m.confirmed(p) && p.isAt(addrs) }) {
			return false
		}
	}
	votes := m.votesBy(func(p *peer) bool { return p == &m.me || m.confirmed(p) && !p.isWitness() })
	if m.cfg.Store { // the database votes only once there is a master
		votes++
	}
	return votes >= 2*int(m.cfg.Quorum)-1
}

// isAt reports whether the peer sends from one of the addresses, or announces one of them, as it does behind NAT.
func (p *peer) isAt(addrs []netip.Addr) bool {
	plain := func(a netip.Addr) netip.Addr { return a.Unmap().WithZone("") }
	return slices.ContainsFunc(addrs, func(a netip.Addr) bool {
		return plain(a) == plain(p.addr.Addr()) || plain(a) == plain(p.Cache.Addr())
	})
}
