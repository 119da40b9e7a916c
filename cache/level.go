package cache

import (
	"slices"
	"time"
)

// caughtUp records that this copy had caught up with the log of a peer.
type caughtUp struct {
	id    InstanceID
	name  string    // of the peer
	until time.Time // when that was last known
}

// WasLevel reports whether this copy had caught up with a peer at the given time or later, as its slave or in
// a [Cache.Barrier]. It also works for asynchronous caches, whose idle streams make it exact to two pings only.
// It knows nothing of the time before this cache was opened. Either the id or the name has to match.
func (c *Cache) WasLevel(id, name string, at time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	covers := func(l caughtUp) bool {
		return (l.name == name || l.id.String() == id) && at.Sub(l.until) <= 2*c.pingInterval()
	}
	return covers(c.caughtUpWithMaster) || slices.ContainsFunc(c.caughtUpWithPeers, covers)
}

// noteCaughtUp records which of the peers that answered a barrier have the log that this copy has now.
func (c *Cache) noteCaughtUp(offered []*session, own Pos) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.caughtUpWithPeers = nil
	for _, o := range offered {
		if o.pos() == own {
			c.caughtUpWithPeers = append(c.caughtUpWithPeers, caughtUp{o.w.instance, o.w.name, time.Now()})
		}
	}
}
