package election

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// This file decides when a new master need not ask its peers for cache records. See "The sealed log" in PROTOCOL.md
// §6.7, and the model test/model/sealed.pml.

// sealedLogEnd returns the last position that any copy of the cache can ever reach before this new master's term. It
// returns zero if that position is unknown, which it is except for a named successor in a cluster with a quorum.
func (m *eligibility) sealedLogEnd() heartbeat.LogPos {
	isSuccessor := m.claim.kind == claimAfterHandover && m.term.lastMasterResigned
	if !isSuccessor || !m.commitsByQuorum() {
		return heartbeat.LogPos{}
	}

	// A log that ends in the resigner's term outranks all that earlier masters may still write. No later master can
	// have written anything if there is no epoch between that term and this one.
	r := &m.claim.resignation
	endsInLastTerm := r.Log.Epoch == r.Epoch && r.Epoch+1 == m.term.epoch

	isLonger := func(p *peer) bool { return r.Log.Less(p.Log) }
	if !endsInLastTerm || !m.resignerHasWaitedForSeal() || slices.ContainsFunc(m.peers, isLonger) {
		return heartbeat.LogPos{}
	}
	return r.Log
}

// resignerHasWaitedForSeal reports whether the last packet of the master that resigned names the final end of its log.
//
// A master that does not hear its successor resigns in the same step in which it requests the seal, so a put can still
// pass the position in its resignation. That is ruled out if the master has acknowledged a recent packet of this
// instance: either it heard its successor when it resigned, or it has sent another packet after the seal.
func (m *eligibility) resignerHasWaitedForSeal() bool {
	resigner := m.peer(m.claim.resignation.Instance)
	return resigner != nil && resigner.hasAcked && m.now-resigner.ackedPacketSentAt < m.timers.Lease
}
