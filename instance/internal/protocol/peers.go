package protocol

import (
	"net/netip"
	"slices"
	"sync"

	"github.com/interlok-ha/interlok-ha/election"
)

// Upkeep keeps the addresses of the configured peers up to date. An instance that receives nothing resolves their names
// again, because recreated containers have new addresses.
func (p *elections) Upkeep(election.View) {
	if targets := p.network.Broadcast.Targets(); len(targets) > 0 {
		p.conn.SetPeers(targets)
	}
	if h := p.network.Listen.Heard(); min(h.Group, h.Alone) > 2*p.cfg.Settings.Every() {
		p.network.Broadcast.LookAgain()
	}
}

// cacheLocator returns a function that corrects the cache address in a heartbeat if it cannot be the sender's.
// Containers on different hosts often have one and the same address, and a program may announce 0.0.0.0 if its
// cache listens there. The source address of the heartbeat then takes its place.
func (p *elections) cacheLocator() func(from netip.Addr, announced netip.AddrPort) netip.AddrPort {
	var once sync.Once
	return func(from netip.Addr, announced netip.AddrPort) netip.AddrPort {
		if at := announced.Addr(); !at.IsValid() || at == from || !cannotReachSender(at, from, p.conn.Addrs()) {
			return announced
		}

		once.Do(func() {
			p.cfg.Log.Warn().Stringer("peer", from).Stringer("announced", announced).
				Msg("A peer announces an address for its cache that does not lead to it, so the source address of " +
					"its heartbeats is used; set failover.cache.advertise there")
		})
		return netip.AddrPortFrom(from, announced.Port())
	}
}

// cannotReachSender reports whether the cache address that a heartbeat announces cannot lead to its sender. That is so
// for a wildcard, and for one of the receiver's own addresses if the heartbeat has come from another machine.
func cannotReachSender(announced, from netip.Addr, own []netip.Addr) bool {
	return announced.IsUnspecified() || (slices.Contains(own, announced) && !slices.Contains(own, from))
}
