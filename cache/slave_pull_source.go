package cache

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/gossip"
	"github.com/interlok-ha/interlok-ha/internal/cache/pullrule"
)

// sourceIdleTimeout is how long the peer from which a slave pulls may have no new records before the slave asks other
// peers too. A peer that pulls as well gets its records only once in each pullInterval.
const sourceIdleTimeout = 3 * pullInterval

// puller finds a peer that has more of the master's log, and pulls from it. It lasts while the slave has no stream, and
// only runPullLoop uses it.
type puller struct {
	cache        *Cache
	disabledRule pullrule.Rule

	source      *gossip.Member // the peer that is asked first; nil if no useful peer is known
	searchAt    time.Duration  // from this time on, other peers are asked too
	peerCounter int            // counts the requests to other peers, so that they are asked in turn

	// unusablePeers has the peers that could offer only a snapshot instead of the next log records, and this copy's
	// position at that time. They get no further request for that position, because they would begin a snapshot for
	// each.
	unusablePeers map[gossip.ID]Pos
}

func newPuller(c *Cache, disabledRule pullrule.Rule) *puller {
	return &puller{
		cache:         c,
		disabledRule:  disabledRule,
		peerCounter:   rand.N(maxFollowers),
		unusablePeers: map[gossip.ID]Pos{},
	}
}

// pull requests new records from p.source, and from one other peer if p.source has had none for a while. It returns the
// name of the peer that supplies the records, or else the reason why none can, if that is known.
func (p *puller) pull(ctx context.Context, term Reign) (through, stuck string) {
	// p.source is the peer that has supplied records before. pullFromPeer sets it again if that peer is still useful.
	if p.source != nil {
		source := *p.source
		p.source = nil
		p.pullFromPeer(ctx, source, term)
	}

	// Ask the other peers in turn. Leave out the master, and those that could offer only a snapshot (unusablePeers).
	others := slices.DeleteFunc(p.cache.gossip.Members(), func(m gossip.Member) bool {
		_, declined := p.unusablePeers[m.Instance]
		isSource := p.source != nil && m.Instance == p.source.Instance
		return declined || isSource || m.Instance == term.Instance
	})
	if len(others) > 0 && (p.source == nil || p.cache.uptime() >= p.searchAt) {
		p.peerCounter++
		p.pullFromPeer(ctx, others[p.peerCounter%len(others)], term)
	}

	// Once this copy has advanced, a peer that could offer only a snapshot may be able to continue its log.
	pos := p.cache.Pos()
	maps.DeleteFunc(p.unusablePeers, func(_ gossip.ID, at Pos) bool { return at != pos })
	switch {
	case len(p.unusablePeers) > 0:
		return "", stuckForSnapshot
	case p.source != nil:
		return p.source.Name, ""
	}
	return "", ""
}

// pullFromPeer pulls the records that a peer has and this copy lacks. The peer becomes the source if it is ahead, or if
// it is at the same position and there is no source yet.
//
// The first request is only for the peer's position. A peer that is behind would answer a request for records by
// beginning a snapshot.
func (p *puller) pullFromPeer(ctx context.Context, peer gossip.Member, term Reign) {
	s := p.dialPeer(ctx, peer, term, false)
	if s == nil {
		return
	}
	p.cache.guard.Drop(s.conn)

	own := p.cache.Pos()
	if own == s.pos() && p.source == nil {
		p.source = &peer
	}
	if !own.Less(s.pos()) {
		return
	}

	s = p.dialPeer(ctx, peer, term, true)
	if s == nil {
		return
	}
	defer p.cache.guard.Drop(s.conn)
	// A slave's entries can be incomplete while its log is right, so its snapshot is never accepted.
	if s.welcome.snapshot && p.disabledRule != pullrule.NoSnapshot {
		p.unusablePeers[peer.Instance] = own
		return
	}

	s.pulledTerm = term
	if err := p.cache.copyFrom(ctx, s); err != nil {
		p.cache.cfg.Log.Debug().Err(err).Str("peer", peer.Name).Msg("A pull from a peer ended early")
	}
	if p.cache.Pos() != own {
		p.source = &peer
		p.searchAt = p.cache.uptime() + sourceIdleTimeout
	}
}

// dialPeer opens a session with a peer, for its records or only for its position. It returns nil unless the peer
// answers, and its log ends in the given term.
func (p *puller) dialPeer(ctx context.Context, peer gossip.Member, term Reign, records bool) *session {
	// A peer that serves a pull promises to refuse masters older than the term in the hello. This pull must cause no
	// such promise, so it sends the zero term. Even epoch 0 with a real id would be a newer term for a peer that has
	// just started. The hello has the zero id too, because a peer serves a pull only if the hello and its term name the
	// same instance.
	h := p.cache.newHello(modePull, Reign{})
	h.noCopy = !records
	if p.disabledRule == pullrule.NoTerm {
		h.term.Instance = h.instance
	}
	h.instance = h.term.Instance

	s, err := p.cache.dialWith(ctx, peer.Addr, func() hello { return h }, dialTimeout)
	if err != nil {
		p.cache.cfg.Log.Debug().Err(err).Str("peer", peer.Name).Msg("Cannot ask a peer which log records it has")
		return nil
	}

	otherTerm := s.welcome.term != term && p.disabledRule != pullrule.SameTerm
	if otherTerm || s.welcome.instance != peer.Instance { // gossip lists a restarted peer twice for a while
		p.cache.guard.Drop(s.conn)
		return nil
	}
	return s
}
