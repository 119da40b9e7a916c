package replica

import (
	"net/netip"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// informCache passes an event of the election to the local cache, so that the cache learns a new peer's address,
// waits for the work of a second master, or replicates from a new one. Events of protocol 3.3 have no addresses and no
// epochs. The address is also missing if the master's heartbeats reach only the peers, and not this instance.
func (r *Replica) informCache(e election.Event) {
	switch {
	case e.Type == election.EventPeerJoined:
		r.cache.Expect(cache.InstanceID(e.Peer), e.Addr)
	case e.Type == election.EventConflict && e.Epoch > 0:
		if messages, err := r.cache.Named(cache.DefaultName); err == nil { // No other cache has attempts to pause.
			messages.Amender().AwaitWorkOf(cache.InstanceID(e.Peer), e.Epoch)
		}
	case e.Type == election.EventMaster && !e.Peer.IsZero() && e.Epoch > 0:
		term := cache.Reign{Epoch: e.Epoch, Instance: cache.InstanceID(e.Peer)}
		if e.Addr.IsValid() {
			r.cache.Follow(term, e.Addr)
		} else {
			r.cache.FollowRelayed(term)
		}

		// Two masters can have had the same epoch. If this slave has loaded the other one's records from its disk, its
		// cache may refuse those of the present master. The slave then reports a greater epoch to the election. That
		// makes the master start a new term, which the cache accepts.
		if promised := r.cache.Promised(); promised.Outranks(term) {
			go r.tell(election.Reigned{Epoch: max(promised.Epoch, term.Epoch+1)})
		}
	}
}

// informElection passes an event of the cache to the election. Types of events that the election does not use
// are ignored.
func (r *Replica) informElection(e cache.Event) {
	peer := heartbeat.InstanceID(e.Peer)
	var in election.Input
	switch e.Type {
	case cache.EventObituary:
		r.ReportDeath(e.Obituary)
	case cache.EventRefused:
		in = election.Refused{Peer: peer}
	case cache.EventConnected, cache.EventBroken:
		// Only a stream from the master to this slave has an epoch, and the election uses no other streams.
		if e.Epoch > 0 {
			in = election.Stream{Peer: peer, Open: e.Type == cache.EventConnected, RoundTrip: e.RoundTrip}
		}
	// The caches' gossip has found another instance. Send heartbeats to its host too, even if none arrive from it.
	case cache.EventMember:
		in = election.Hint{Addr: netip.AddrPortFrom(e.Addr.Addr(), r.cfg.HeartbeatPort)}
	case cache.EventCommits:
		in = r.commitState()
	case cache.EventDeposed, cache.EventSealed:
		in = election.Reigned{Epoch: e.Epoch}
	}

	if in != nil {
		r.tell(in)
	}
}

// commitState returns the state of the cache's commits as an input of the election.
func (r *Replica) commitState() election.Committed {
	c := r.cache.Commits()
	in := election.Committed{Seq: c.Seq, Lagging: c.Lagging, Needed: c.Needed}
	for _, id := range c.Complete {
		in.Complete = append(in.Complete, heartbeat.InstanceID(id))
	}
	return in
}

// ReportDeath passes a notice of a peer's death, which has just arrived, to the election. The Replica calls it for the
// notices that the cache receives, so only a program that asks silent peers itself needs it.
func (r *Replica) ReportDeath(o cache.Obituary) {
	r.tell(election.Died{
		Obituary: heartbeat.Obituary{Instance: heartbeat.InstanceID(o.Instance), Secret: o.Secret},
		At:       r.cacheCfg.Now() - o.Age,
		LastList: heartbeat.LogPos(o.LastList),
	})
}
