package cache

import (
	"net/netip"

	"github.com/interlok-ha/interlok-ha/internal/cachepeers"
)

func init() {
	cachepeers.Of = func(of any) cachepeers.Peers {
		c, _ := of.(*Cache)
		return peerView{c}
	}
}

// peerView implements [cachepeers.Peers].
type peerView struct{ c *Cache }

func (v peerView) Expect(id cachepeers.ID, addr netip.AddrPort) {
	v.c.dialer.Forget(addr)
	v.c.gossip.Expect(id, addr)
}

func (v peerView) FollowRelayed(epoch uint64, master cachepeers.ID) {
	v.c.follow(Reign{Epoch: epoch, Instance: master}, netip.AddrPort{}, true)
}

func (v peerView) ClosedPort(id cachepeers.ID, addr netip.AddrPort) (netip.AddrPort, bool) {
	c := v.c
	if !addr.IsValid() {
		addr = c.gossip.AddrOf(id)
	}
	closed := c.dialer.KeepsFailing(addr)
	if closed && c.cfg.Detour != nil {
		other := c.cfg.Detour(addr)
		closed = !other.IsValid() || c.dialer.KeepsFailing(other)
	}
	return addr, closed
}
