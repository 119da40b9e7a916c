package cache

import (
	"github.com/interlok-ha/interlok-ha/cache/internal/beacon"
	"github.com/interlok-ha/interlok-ha/cache/internal/gossip"
	"github.com/interlok-ha/interlok-ha/internal/network/mcast"
)

// setUpGossip connects gossip and the beacon to the cache.
func (c *Cache) setUpGossip() {
	cfg := gossip.Config{
		Tag:      clusterTag(c.cfg.Cluster),
		Instance: c.cfg.Instance,
		Name:     c.cfg.Name,
		Peers:    c.cfg.Peers,
		Port:     c.port,
		Dial:     c.dialer.Dial,
		Keys:     c.guard.Keys,
		Role:     c.gossipRole,
		State:    c.ownDigest,
		OnState:  c.compareDigest,
		OnMember: c.onPeerSeen,
		OnGone:   func(id gossip.ID) { c.emit(Event{Type: EventMemberGone, Peer: id}) },
		Log:      c.cfg.Log,
		Warn:     c.rejectLog.warn,
	}

	if group := c.cfg.Beacon; group != nil {
		c.beacon = &beacon.Beacon{
			Tag:      cfg.Tag,
			Instance: c.cfg.Instance,
			Addr:     c.port.Addr,
			Keys:     c.guard.Keys,
			Open:     group.open,
			OnPeer:   c.Internal().Learn,
			OnReject: c.rejectLog.reject,
			Log:      c.cfg.Log,
			Warn:     c.rejectLog.warn,
		}
		cfg.Beacon = c.beacon.Run
	}

	c.gossip = gossip.New(cfg)
}

// open joins the multicast group.
func (b *Beacon) open() (beacon.Conn, error) {
	return mcast.Open(mcast.Config{
		Group:     b.Group,
		Port:      b.Port,
		Interface: b.Interface,
		TTL:       b.TTL,
		LeavePort: true, // beacons need no unicast socket at this port, so other programs may have it
	})
}

// SetAbout publishes a text about this instance by gossip. Other instances read it with [Internal.About]. Only the
// first 200 bytes are sent.
func (c Internal) SetAbout(text string) { c.gossip.SetAbout(text) }

// About returns the text that another instance has set with SetAbout, or "". If the cluster has no secret key, anybody
// on the network can forge this text.
func (c Internal) About(id InstanceID) string { return c.gossip.About(id) }

// gossipRole returns what this instance advertises by gossip. A master sends its own term, and a slave sends the term
// of the master that it follows. With Config.TellPromise, a slave sends the newest term that it has accepted instead.
func (c *Cache) gossipRole() (master bool, term gossip.Term) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.isMaster:
		return true, gossipTerm(c.local.lastTerm())
	case c.cfg.TellPromise:
		return false, gossipTerm(c.promisedTerm)
	}
	return false, gossipTerm(c.masterTerm)
}

func gossipTerm(r Reign) gossip.Term { return gossip.Term{Epoch: r.Epoch, Instance: r.Instance} }

// onPeerSeen emits EventMember for a member that gossip has discovered. With Config.AutoFollow, it also follows the
// member if that is a master and this instance has not accepted a newer term.
func (c *Cache) onPeerSeen(m gossip.Member) {
	term := Reign{Epoch: m.Term.Epoch, Instance: m.Term.Instance}
	c.emit(Event{Type: EventMember, Peer: m.Instance, Name: m.Name, Addr: m.Addr, Epoch: term.Epoch, Reign: term})
	if !c.cfg.AutoFollow || !m.Master || term.Instance != m.Instance {
		return
	}

	c.mu.Lock()
	newer := term.Outranks(c.promisedTerm) || term == c.promisedTerm
	c.mu.Unlock()
	if newer {
		c.Follow(term, m.Addr)
	}
}

// ownDigest returns the encoded digest of this copy.
func (c *Cache) ownDigest() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	own, _ := c.local.digest()
	return own.append(nil, c.cfg.Instance)
}

// compareDigest checks this slave's copy against the master's digest from gossip, and requests a new snapshot
// if they differ. The replication stream carries digests too, but only while it is idle.
func (c *Cache) compareDigest(encoded []byte) {
	id, d, err := parseDigest(encoded)
	if err != nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	s := &c.stream
	if id != s.sender || !s.followsMaster() || s.state == stateSnapshot {
		return
	}

	if own, _ := c.local.digest(); own.Pos == d.Pos && own != d {
		c.counters.Resyncs++
		c.emit(Event{Type: EventResync, Peer: id, Detail: "gossip shows that this copy differs from the master's"})
		c.copyState = max(c.copyState, copyDamaged)
		_ = s.conn.Close()
	}
}
