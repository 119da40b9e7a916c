package election

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// In a handover, the old master seals its log, which means that it accepts no further writes. This file decides when
// the successor can therefore skip requesting cache records from its peers. See "The sealed log" in PROTOCOL.md §6.7,
// and the model test/model/sealed.pml.

// sealedLogEnd returns the position at which the previous master has closed its log to new records. It returns zero
// unless this new master is certain that no earlier master can add a record after that position. Only the named
// successor of a handover, in a cluster with a quorum, can be certain of that.
func (m *eligibility) sealedLogEnd() heartbeat.LogPos {
	isSuccessor := m.claim.kind == claimAfterHandover && m.term.lastMasterResigned
	if !isSuccessor || !m.commitsByQuorum() {
		return heartbeat.LogPos{}
	}

	// Two conditions rule out newer records from other masters. First, the resigned master's log has to end with a
	// record of its own term. Any record that an earlier master may still write then has a lower position. Second, the
	// new epoch has to be the resigned master's epoch plus 1, so that there was no master in between.
	r := &m.claim.resignation
	endsInLastTerm := r.Log.Epoch == r.Epoch && r.Epoch+1 == m.term.epoch

	isLonger := func(p *peer) bool { return r.Log.Less(p.Log) }
	if !endsInLastTerm || !m.resignerHasWaitedForSeal() || slices.ContainsFunc(m.peers, isLonger) {
		return heartbeat.LogPos{}
	}
	return r.Log
}

// resignerHasWaitedForSeal reports whether this instance can be sure that it knows where the resigned master's log
// ends.
//
// A master that has lost contact with its successor resigns without waiting for its log to be sealed. Its log can then
// still grow beyond the position that its resignation names. So this function requires that the master has acknowledged
// a recent packet of this instance. An acknowledgement before the resignation proves that the master had not lost
// contact. An acknowledgement after the resignation comes in a packet that also reports the final end of the log.
func (m *eligibility) resignerHasWaitedForSeal() bool {
	resigner := m.peer(m.claim.resignation.Instance)
	return resigner != nil && resigner.hasAcked && m.now-resigner.ackedPacketSentAt < m.timers.Lease
}
