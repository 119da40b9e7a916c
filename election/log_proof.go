package election

import (
	"cmp"
	"slices"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// Every committed record is on a majority of the voters, and any two majorities overlap. So a new master has all
// committed records once it has copied the logs of a majority of voters that have lost nothing. This file checks that
// condition, and decides what the master does if it is not met. See PROTOCOL.md §6.9.

// logCompleteness says whether a log has every committed record.
type logCompleteness uint8

const (
	// logMayLackCommits means that committed records may be only on a machine that is unreachable. The instance then
	// does not become master, unless an operator forces it.
	logMayLackCommits logCompleteness = iota
	// logUnprovable means that the log may be complete, but that waiting would probably not prove it.
	logUnprovable
	logProvedComplete
)

// checkLogCompleteness decides whether a new master's log has every committed record. The function hasLogOf reports
// whether that log contains all records of an instance.
func (m *eligibility) checkLogCompleteness(hasLogOf func(*peer) bool) logCompleteness {
	unproved := m.lastMasterMayLackQuorum()
	vouching := m.sumVotes(func(p *peer) bool { return m.isListedVoter(p) && m.provesLogComplete(p, hasLogOf) })
	switch {
	case vouching >= int(m.voters.Quorum) && !unproved:
		// Any two majorities overlap, so one of these voters had each committed record.
		return logProvedComplete
	case m.missingBorrower(hasLogOf) != nil:
		// A former master may have committed records alone, and its log cannot be copied.
		return logMayLackCommits
	case unproved || m.hasVoterWithoutQuorum() || !m.anyVoterCommitsToDisk():
		// Waiting would probably not help. An instance without a quorum cannot contribute to a proof, and records that
		// were only in memory do not survive a crash.
		return logUnprovable
	}

	// Commits go to disk, so an unreachable voter may still have the missing records, and is worth waiting for. Once
	// all voters are reachable, no better log can appear. While a majority of the listed voters is reachable, a
	// possible clone does not count in place of its original, which may have later records.
	strict := m.hearsMajorityOfVoters()
	here := func(p *peer) bool {
		if p.Copy.Flags.Has(heartbeat.CopyNone) {
			return true
		}
		return hasLogOf(p) && !(strict && m.mayBeClone(p))
	}
	if m.sumVotes(here) < m.voters.Total() {
		return logMayLackCommits
	}
	return logUnprovable
}

// provesLogComplete reports whether the voter p counts toward the proof that a new master's log is complete. It does if
// it has lost no records, and the new master has its log.
//
// A voter without a copy of the cache may have let its votes count for an earlier master's copy. Then that master must
// have lost no records either, and the new master must have its log too.
func (m *eligibility) provesLogComplete(p *peer, hasLogOf func(*peer) bool) bool {
	intact := func(q *peer) bool {
		return hasLogOf(q) && (q.Copy.Flags.Has(heartbeat.CopyIntact) || !m.ruleOn(rule.Intact))
	}

	sole := p.Copy.Sole
	if !intact(p) || sole.IsZero() || !m.ruleOn(rule.Loan) {
		return intact(p)
	}
	return m.anyInstance(func(q *peer) bool {
		return q.seat().Machine() == sole && intact(q) && !q.Copy.Flags.Has(heartbeat.CopyNone)
	})
}

// missingBorrower returns a former master that may have committed records alone, and whose log the new master cannot
// copy. It returns nil if there is none. A master commits alone by borrowing the votes of the voters without a copy of
// the cache, and those voters name it in their packets.
//
// If that machine was reinstalled under the same name, it does not count as missing, because its records will never
// come back.
func (m *eligibility) missingBorrower(hasLogOf func(*peer) bool) *announce.Machine {
	if !m.ruleOn(rule.Loan) {
		return nil
	}

	strict := m.hearsMajorityOfVoters()
	for _, p := range m.allInstances() {
		sole := p.Copy.Sole
		if sole.IsZero() || !m.isHeardVoter(p) {
			continue
		}

		// A machine with the borrower's id and another mark counts in its place. The exception is a possible clone
		// while a majority of the listed voters is reachable, because the original may have later records.
		standsIn := func(q *peer) bool {
			if q.seat().Machine() == sole {
				return true
			}
			return q.seat().Node == sole.Node && !(strict && m.mayBeClone(q))
		}
		if !m.anyInstance(func(q *peer) bool { return standsIn(q) && hasLogOf(q) }) {
			return &sole
		}
	}
	return nil
}

// mayBeClone reports whether p may run on a copy of a voter's state directory, so that the original may have later
// records. A directory that may be a copy gets a new mark, the random number that identifies it. So the sign is that p
// has been a voter, but its present mark is not on the list of voters.
func (m *eligibility) mayBeClone(p *peer) bool { return p.Seniority.Served && !m.isListedVoter(p) }

// hearsMajorityOfVoters reports whether this instance receives packets from a majority of the voters, counting only
// those that still have the state directory with which they were listed.
func (m *eligibility) hearsMajorityOfVoters() bool {
	return m.sumVotes(m.isHeardVoter) >= int(m.voters.Quorum)
}

// hasOpenLoan reports whether a master may be the only one that has some committed records. That is so if it has
// borrowed the votes of a voter without a copy of the cache, such as a witness, and has not returned them.
func (m *eligibility) hasOpenLoan() bool {
	return m.anyInstance(func(p *peer) bool { return m.isHeardVoter(p) && !p.Copy.Sole.IsZero() })
}

// isHeardVoter reports whether p is the latest process of a listed voter, and its packets arrive.
func (m *eligibility) isHeardVoter(p *peer) bool {
	return m.isListedVoter(p) && m.isCurrentProcess(p) && m.isHeard(p)
}

// anyInstance reports whether match is true for this instance, or for the latest process of any other machine.
func (m *eligibility) anyInstance(match func(*peer) bool) bool {
	return slices.ContainsFunc(m.allInstances(), func(p *peer) bool { return match(p) && m.isCurrentProcess(p) })
}

// anyVoterCommitsToDisk reports whether any voter acknowledges a record only after it has written it to disk.
func (m *eligibility) anyVoterCommitsToDisk() bool {
	return m.sumVotes(func(p *peer) bool { return p.Copy.Flags.Has(heartbeat.CopyDurable) }) > 0
}

// hasVoterWithoutQuorum reports whether a voter has no quorum configured. Such a voter cannot help to prove that a log
// is complete.
func (m *eligibility) hasVoterWithoutQuorum() bool {
	return m.sumVotes(func(p *peer) bool { return !p.commitsByQuorum() }) > 0
}

// lastMasterMayLackQuorum reports whether the last master may have acknowledged records without a quorum.
func (m *eligibility) lastMasterMayLackQuorum() bool {
	if m.state == heartbeat.StateOpening {
		return m.term.lastMasterHadNoQuorum
	}
	return slices.ContainsFunc(m.peers, func(p *peer) bool {
		// A peer that left before the followed master's last heartbeat cannot have been the last master.
		leftBefore := p.left && p.heardAt < m.followed.heardAt
		candidate := p.Flags.Has(heartbeat.FlagCandidate) && m.isNewestProcessOfPeer(p) && !leftBefore
		return !p.commitsByQuorum() && (candidate || p.Instance == m.followed.Instance)
	})
}

// canCopyLogOf reports whether this instance can expect to get all records of p's log. The peer must be reachable. If
// its host refuses connections to the cache, this instance must have the records already.
func (m *eligibility) canCopyLogOf(p *peer) bool {
	if p == &m.selfBuffer {
		return true
	}
	return m.inTwoWayContact(p) && (!p.refusesConnections || !m.log.Less(p.Log))
}

// hasCopiedLogOf reports whether this new master has all records of p's log. p must have reported the end of its log
// after this master won the election, because until then the previous master could add records. The witness database
// has no log, so its vote in this term is enough.
func (m *eligibility) hasCopiedLogOf(p *peer) bool {
	switch {
	case p == &m.selfBuffer:
		return true
	case p.isWitness():
		return p.votedOnSeq >= m.term.firstSeq
	}
	fresh := p.hasAcked && p.ackedPacketSentAt >= m.term.wonAt
	return fresh && !m.log.Less(p.Log) && !m.log.Less(p.longerLogEnd)
}

// expectedCompleteness predicts whether this slave's log will have every committed record, if it wins a claim now and
// copies what it can.
func (m *eligibility) expectedCompleteness() logCompleteness {
	switch {
	case m.hasAllRecordsOfLastTerm():
		return logProvedComplete
	case !m.commitsByQuorum():
		return logUnprovable
	}
	return m.checkLogCompleteness(m.canCopyLogOf)
}

// mayStartWork reports whether a new master that has nothing more to copy may start its work. If committed records are
// still missing after Timers.Down, it steps down, so that a machine that has them can become master.
func (m *Machine) mayStartWork() bool {
	t := &m.term

	// Only a master that commits by a quorum has to prove its log complete.
	if !m.commitsByQuorum() {
		return true
	}

	// An operator can overrule that. No record is in doubt then either if this instance's own copy is the proof.
	if !m.needsVotes() || t.skipCatchUp {
		isOwn := func(p *peer) bool { return p == &m.selfBuffer }
		t.logKnownComplete = t.logKnownComplete || m.checkLogCompleteness(isOwn) == logProvedComplete
		return true
	}

	v := logProvedComplete
	if !t.hasAllAcknowledged(m.log) && m.ruleOn(rule.Proof) {
		v = m.checkLogCompleteness(m.hasCopiedLogOf)
	}

	if v == logProvedComplete {
		t.logKnownComplete = true
		// The log is complete, so any further records of a lost peer were never acknowledged, and are no loss.
		if !m.hasAsyncWrites {
			t.lostUpTo = heartbeat.LogPos{}
		}
		return true
	}

	// The log is not proved complete. The master must not work if committed records may be on an unreachable machine,
	// or if a cache is synchronous and the settings say to wait for an operator (a negative PromoteWait).
	t.mayLackCommitted = m.hasOpenLoan()
	refuses := v == logMayLackCommits || (m.syncReplication && m.cfg.PromoteWait < 0)
	if m.now-t.logLastGrewAt < m.timers.Down {
		// Keep waiting if a voter may still prove the log complete, so that the operator gets no needless warning. A
		// voter without a copy of the cache is expected to help even if it is down at the moment.
		inSight := func(p *peer) bool { return m.canCopyLogOf(p) || (m.anyVoterCommitsToDisk() && p.keepsNoCopy()) }
		return !refuses && m.checkLogCompleteness(inSight) <= v
	}

	// Nothing has arrived for Timers.Down. Either work without the proof, or step down and let another instance try.
	refuses = refuses || m.yieldsToLongerLog()
	if refuses {
		m.stepDownForCache("committed records of the cache may be missing here")
	}
	return !refuses
}

// yieldsToLongerLog reports whether this new master steps down for a peer that has more records, which could not be
// copied. It steps down only once for each epoch of such a log, because the peer may be unable to become master.
func (m *Machine) yieldsToLongerLog() bool {
	if !m.warnsOfPossibleLoss() { // nobody has waited for a commit, so nothing was promised
		return false
	}

	for _, p := range m.peers {
		hasMore := m.log.Less(p.Log) && p.Log.Epoch > m.steppedDownForEpoch
		if hasMore && m.inTwoWayContact(p) && isEligible(p) {
			m.steppedDownForEpoch = p.Log.Epoch
			return true
		}
	}
	return false
}

// recordLack explains to the operator that a slave does not take over because it may lack committed records.
type recordLack struct {
	cause   string
	remedy  string
	forceIf string // forceIf is the value for Event.ForceIf.
	clone   string // clone names the instance that has the records, but may be a clone. It is usually empty.
}

// explainMissingRecords returns why this slave may lack committed records, or the zero value if it lacks none.
func (m *eligibility) explainMissingRecords() recordLack {
	const lostForGood = "if it is lost for good, go on without its entries"
	if !m.commitsByQuorum() || m.expectedCompleteness() != logMayLackCommits {
		return recordLack{}
	}

	sole := m.missingBorrower(m.canCopyLogOf)
	if sole == nil {
		return recordLack{
			cause:   "too few voters have an intact copy of the cache to show that all committed entries are present",
			remedy:  "bring back the voter that is away",
			forceIf: lostForGood,
		}
	}

	// Find the name of the master that has committed alone. If a possible clone of it is running, the remedy differs.
	name := ""
	for _, p := range slices.Concat(m.missingPeers, m.allInstances()) {
		if p.seat().Node != sole.Node {
			continue
		}
		name = p.Name
		if m.mayBeClone(p) && m.isCurrentProcess(p) && m.canCopyLogOf(p) {
			return recordLack{
				cause:   name + " has the state of a machine that went on alone, under a new name or from a snapshot",
				remedy:  "if it is a clone, bring the original back",
				forceIf: "otherwise, run this on " + name,
				clone:   name,
			}
		}
	}

	return recordLack{
		cause: cmp.Or(name, "an instance that is away") +
			" went on alone, and may be the only one with committed entries of the cache",
		remedy:  "bring it back",
		forceIf: "if it runs under a new name, run this there; " + lostForGood,
	}
}

// showsClusterHistory reports whether the packet p shows that the cluster existed before this instance's state
// directory did. It does if the sender has cache records, or has a list of voters that lacks this instance.
func (m *leadership) showsClusterHistory(p *heartbeat.Packet) bool {
	_, listed := p.Voters.Find(announce.Seat{Node: [4]byte(m.cfg.Node[:4]), Mark: m.disk.Mark})
	return p.Log != heartbeat.LogPos{} || (p.Voters.Epoch > 0 && !listed)
}

// When a cluster is restored from a backup, one instance has cache records before any list of voters exists. See
// PROTOCOL.md §6.11.

// awaitsRestoredCache reports whether this instance must not become master, because its cache is empty and a peer may
// have restored a backup. The sign of a restore is that an earlier term is known, but no list of voters. The wait ends
// once all machines with which the cluster was set up are reachable, and none of them has records.
func (m *eligibility) awaitsRestoredCache() bool {
	joined := m.cfg.Founding != FoundByVotes && m.cfg.Kept && m.ruleOn(rule.Founding)
	looksRestored := m.disk.Reigned > 0 && !m.votersAgreed()
	if !joined || !looksRestored || m.log != (heartbeat.LogPos{}) {
		return false
	}
	return m.isEmptyUnlikeOthers(m.log) || !m.hearsAllFounders()
}

// hasRestoredLog reports whether the local cache was restored from a backup, and there has been no master since.
func (m *eligibility) hasRestoredLog() bool {
	return m.disk.Restored > 0 && m.disk.Restored == m.disk.Reigned && m.log.Epoch == m.disk.Restored
}
