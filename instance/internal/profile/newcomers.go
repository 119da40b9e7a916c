package profile

import (
	"context"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// A peer that starts, or returns after a split, may have pages that this instance lacks. Only that peer is asked. If
// each instance asked all others, one restart would cost a number of connections that grows with the cluster's square.

// memberCheck is how often an instance asks the peers that have appeared.
const memberCheck = time.Second

// roster has the peers that gossip knows.
type roster struct {
	mu      sync.Mutex // guards the maps
	present map[cachetypes.InstanceID]bool
	unasked map[cachetypes.InstanceID]netip.AddrPort
}

// NotePeer notes that gossip knows a peer. It may be called repeatedly, and does not block.
func (r *roster) NotePeer(id cachetypes.InstanceID, at netip.AddrPort) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if !r.present[id] {
		r.present[id] = true
		r.unasked[id] = at
	}
}

// NotePeerGone notes that gossip has lost a peer.
func (r *roster) NotePeerGone(id cachetypes.InstanceID) {
	r.mu.Lock()
	defer r.mu.Unlock()

	delete(r.present, id)
	delete(r.unasked, id)
}

// newcomers returns the peers whose pages this instance has not fetched since they appeared.
func (r *roster) newcomers() map[cachetypes.InstanceID]netip.AddrPort {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.unasked)
}

// noteFetched notes that this instance has the pages of a newcomer.
func (r *roster) noteFetched(id cachetypes.InstanceID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.unasked, id)
}

// catchUpWithNewPeers fetches the pages of each peer that appears, until ctx ends. It repeats a fetch that fails.
func (p *Profile) catchUpWithNewPeers(ctx context.Context) {
	for awaitMultiple(ctx, memberCheck) {
		var asked sync.WaitGroup
		for id, at := range p.newcomers() {
			asked.Go(func() {
				limited, cancel := context.WithTimeout(ctx, fetchTimeout)
				defer cancel()
				if p.catchUpWith(limited, at) {
					p.noteFetched(id)
				}
			})
		}
		asked.Wait()
	}
}

// catchUpWith fetches the pages that one peer has and this instance lacks. It reports whether the peer has answered
// each request.
func (p *Profile) catchUpWith(ctx context.Context, at netip.AddrPort) bool {
	b, err := p.cfg.Peers.AskAt(ctx, at, cachetypes.Question{Subject: peerinfo.ProfileIndex})
	if err != nil {
		return false
	}

	_, hasAnswered := p.fetchListed(ctx, cachetypes.Answer{From: at, Body: b})
	return hasAnswered
}
