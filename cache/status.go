package cache

import (
	"cmp"
	"slices"
	"strings"
)

// Status returns the present state of the cache.
func (c *Cache) Status() Status {
	members := len(c.gossip.Members()) + 1
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.uptime()
	s := Status{
		Instance: c.cfg.Instance, Name: c.cfg.Name, Addr: c.Addr(), Master: c.leading,
		Reign: c.own.reign(), Pos: c.own.pos(), Members: members, RingBytes: c.own.ring.bytes, Short: c.short && !c.leading, Counters: c.count,
	}
	s.Maps = MapStatus{Room: c.mapRoom(), Evicted: c.evictions(), Refused: c.refused.export(now)}
	if c.leading && c.quorum.stuckSince > 0 {
		s.Stalled = now - c.quorum.stuckSince
	}
	if c.disk != nil {
		s.DiskFault, s.DiskWarning = c.disk.fault, c.disk.warning
	}
	for _, t := range c.own.tables {
		retention, forgets := t.retention(c.now())
		s.Caches = append(s.Caches, NamedStatus{
			Spec: t.spec, Entries: t.len(), Orphans: t.diverging, Bytes: t.bytes,
			InFlight: len(t.flying) - t.parts, Parts: t.parts, Retention: retention, Forgets: forgets,
		})
	}
	for f := range c.followers {
		if f.pull {
			continue
		}
		slave := f.Follower
		slave.Snapshot, slave.Silent = f.walk != nil, now-f.heard
		slave.Short = f.lacksRoom()
		if !f.NoCopy {
			slave.Behind = c.own.ring.last - f.Acked
		}
		s.Followers = append(s.Followers, slave)
	}
	slices.SortFunc(s.Followers, func(a, b Follower) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), slices.Compare(a.Instance[:], b.Instance[:]))
	})
	if st := &c.stream; !c.leading && c.target != (Reign{}) {
		s.Following = Following{
			Reign: c.target, Addr: c.at, Connected: st.connected, Snapshot: st.conn != nil && st.copying,
			InStep: slices.Contains(c.own.inSync, c.cfg.Instance), NoCopy: c.keepsNoCopy(),
		}
		if st.last > c.own.ring.last && !c.keepsNoCopy() {
			s.Following.Behind = st.last - c.own.ring.last
		}
		if st.connected {
			s.Following.Silent = now - st.heard
		}
	}
	return s
}

// Copy reports the progress of the snapshot that this instance needs or is receiving. With
// Config.Quorum the records that a slave has missed while it was away count as one too. The result is zero if
// the local copy of the cache is complete.
func (c *Cache) Copy() CopyProgress {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &c.stream
	if !s.copying && !s.anew {
		if c.cfg.Quorum && s.connected && c.catchesUp() {
			return CopyProgress{Copying: true, Taken: c.own.ring.last - s.resumed, Entries: s.catchUp - s.resumed}
		}
		return CopyProgress{}
	}
	return CopyProgress{Copying: true, Taken: min(uint64(s.taken), s.entries), Entries: s.entries}
}

// CaughtUp reports whether this instance is master, or a slave that has all that its master had when the stream
// began. A connected slave that keeps no copy has nothing to wait for, so it counts too.
func (c *Cache) CaughtUp() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &c.stream
	receives := s.connected && s.acks != nil // acks is set once the welcome was applied
	return c.leading || receives && (s.idle || !s.copying && !s.anew && !c.catchesUp())
}

// greeting is the Config.Greeting of a master.
type greeting struct {
	from InstanceID
	text string
}

// Greeting returns the Config.Greeting of a master, once this instance has connected to it. It is empty for a master
// of an earlier release.
func (c *Cache) Greeting(master InstanceID) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch master {
	case c.cfg.Instance:
		return c.cfg.Greeting
	case c.greeted.from:
		return c.greeted.text
	}
	return ""
}

// SlaveGreetings returns the Config.Greeting of each connected slave that has sent one. Earlier releases send none.
func (c *Cache) SlaveGreetings() (all []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for f := range c.followers {
		if f.greeting != "" && !f.gone {
			all = append(all, f.greeting)
		}
	}
	return all
}

// catchesUp reports whether this slave still receives what the master wrote before the stream began.
func (c *slave) catchesUp() bool { return !c.stream.idle && c.own.ring.last < c.stream.catchUp }
