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

// A peer that starts, or returns after a split, may have pages that this instance lacks. This instance then requests
// the pages of that peer only. If every instance requested those of all others, one restart among 50 instances would
// open about 2,500 connections.

// memberCheck is how often an instance requests the pages of the peers that have appeared.
const memberCheck = time.Second

// roster lists the peers that gossip has found, and those among them whose pages are still to be fetched.
type roster struct {
	mu      sync.Mutex // guards the maps
	present map[cachetypes.InstanceID]bool
	unasked map[cachetypes.InstanceID]netip.AddrPort
}

// NotePeer adds a peer that gossip has found, so that its pages are fetched. Gossip reports a peer again whenever its
// role changes, and such a call does nothing. NotePeer does not block.
func (r *roster) NotePeer(id cachetypes.InstanceID, at netip.AddrPort) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if !r.present[id] {
		r.present[id] = true
		r.unasked[id] = at
	}
}

// NotePeerGone removes a peer that gossip has lost, so that its pages are fetched again if it returns.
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
