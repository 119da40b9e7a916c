package election

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// In a handover, the old master seals its log, which means that it accepts no further writes. This file decides when
// the successor can therefore skip requesting cache records from its peers. See "The sealed log" in PROTOCOL.md §6.7,
// and the model test/model/sealed.pml.

// sealedLogEnd returns the last position that any copy of the cache can ever reach before this new master's term. Only
// the named successor of a handover, in a cluster with a quorum, can know that position. In all other cases the result
// is zero.
func (m *eligibility) sealedLogEnd() heartbeat.LogPos {
	isSuccessor := m.claim.kind == claimAfterHandover && m.term.lastMasterResigned
	if !isSuccessor || !m.commitsByQuorum() {
		return heartbeat.LogPos{}
	}

	// Two conditions rule out newer records from other masters. First, the resigned master's log has to end with a
	// record of its own term, so that the log is newer than anything that earlier masters may still write. Second, the
	// new epoch has to be the resigned master's epoch plus 1, so that there was no master in between.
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
// A master that has lost contact with its successor resigns without waiting for its log to be sealed. A late write can
// then extend the log beyond the position in the resignation. To rule that out, this function requires that the master
// has acknowledged a recent packet of this instance. If the acknowledgement came before the resignation, the master was
// in contact, and so has waited for the seal. If it came later, its packet also named the final end of the log.
func (m *eligibility) resignerHasWaitedForSeal() bool {
	resigner := m.peer(m.claim.resignation.Instance)
	return resigner != nil && resigner.hasAcked && m.now-resigner.ackedPacketSentAt < m.timers.Lease
}
