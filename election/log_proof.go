package election

import (
	"cmp"
	"slices"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// Any two majorities have a voter in common. So a new master has every committed record if a majority of the voters has
// lost nothing, and it has copied the logs of all of those. A voter's log is called covered once the new master has all
// its records. This file decides whether enough logs are covered, and what the master does if not. See PROTOCOL.md
// §6.9.

// logVerdict says whether a log has every committed record.
type logVerdict uint8

const (
	// logLacking means that committed records may be only on a machine that is unreachable. The instance then does not
	// become master, unless an operator forces it.
	logLacking logVerdict = iota
	// logDoubtful means that the log may be complete, but that waiting would probably not prove it.
	logDoubtful
	logProved
)

// checkLog decides whether a log has every committed record, given that it contains the logs of all instances for which
// covers returns true.
func (m *eligibility) checkLog(covers func(*peer) bool) logVerdict {
	earlier := m.lastMasterMayBeOld()
	vouching := m.sumVotes(func(p *peer) bool { return m.isListed(p) && m.vouchesForLog(p, covers) })
	switch {
	case vouching >= int(m.voters.Quorum) && !earlier:
		return logProved
	case m.missingBorrower(covers) != nil:
		return logLacking
	case earlier || m.hasOldVoter() || !m.anyDurable():
		return logDoubtful
	}
	// Commits go to disk, so an unreachable voter may still have the missing records, and is worth waiting for. Once
	// all voters are reachable, no better log can appear.
	strict := m.hearsListedQuorum()
	here := func(p *peer) bool {
		return covers(p) && !(strict && m.mayBeClone(p)) || p.Copy.Flags.Has(heartbeat.CopyNone)
	}
	if m.sumVotes(here) < m.voters.Total() {
		return logLacking
	}
	return logDoubtful
}

// vouchesForLog reports whether the new master surely has every record that was committed with the votes of the voter
// p. For that, p must have lost nothing, and covers must be true for p and for any master that has borrowed p's
// votes.
func (m *eligibility) vouchesForLog(p *peer, covers func(*peer) bool) bool {
	intact := func(q *peer) bool {
		return covers(q) && (q.Copy.Flags.Has(heartbeat.CopyIntact) || !m.on(RuleIntact))
	}
	sole := p.Copy.Sole
	if !intact(p) || sole.IsZero() || !m.on(RuleLoan) {
		return intact(p)
	}
	return m.anyInstance(func(q *peer) bool {
		return q.seat().Machine() == sole && intact(q) && !q.Copy.Flags.Has(heartbeat.CopyNone)
	})
}

// missingBorrower returns a former master that has borrowed votes, and whose log the new master cannot copy, or nil if
// there is none. A borrower whose machine was reinstalled under the same name is not missing, because its records will
// never come back.
func (m *eligibility) missingBorrower(covers func(*peer) bool) *heartbeat.Machine {
	if !m.on(RuleLoan) {
		return nil
	}
	strict := m.hearsListedQuorum()
	for _, p := range m.allInstances() {
		sole := p.Copy.Sole
		if sole.IsZero() || !m.isHeardVoter(p) {
			continue
		}
		standsIn := func(q *peer) bool {
			return q.seat().Machine() == sole || q.seat().Node == sole.Node && !(strict && m.mayBeClone(q))
		}
		if !m.anyInstance(func(q *peer) bool { return standsIn(q) && covers(q) }) {
			return &sole
		}
	}
	return nil
}

// mayBeClone reports whether p has the state directory of a former voter, but is not on the list of voters with its
// present mark. It may be a clone then, whose original has later records.
func (m *eligibility) mayBeClone(p *peer) bool { return p.Seniority.Served && !m.isListed(p) }

// hearsListedQuorum reports whether this instance receives packets from a majority of the voters, counting only those
// that still have the state directory with which they were listed.
func (m *eligibility) hearsListedQuorum() bool {
	return m.sumVotes(m.isHeardVoter) >= int(m.voters.Quorum)
}

// hasOpenLoan reports whether a voter has lent its votes, and has not got them back.
func (m *eligibility) hasOpenLoan() bool {
	return m.anyInstance(func(p *peer) bool { return m.isHeardVoter(p) && !p.Copy.Sole.IsZero() })
}

func (m *eligibility) isHeardVoter(p *peer) bool {
	return m.isListed(p) && m.isSelfOrLatest(p) && m.isHeard(p)
}

// anyInstance reports whether match is true for this instance, or for the latest process of any other machine.
func (m *eligibility) anyInstance(match func(*peer) bool) bool {
	return slices.ContainsFunc(m.allInstances(), func(p *peer) bool { return match(p) && m.isSelfOrLatest(p) })
}

// anyDurable reports whether any voter acknowledges a record only after it has written it to disk.
func (m *eligibility) anyDurable() bool {
	return m.sumVotes(func(p *peer) bool { return p.Copy.Flags.Has(heartbeat.CopyDurable) }) > 0
}

// hasOldVoter reports whether a voter runs 0.1.0 or earlier. Such a voter cannot help to prove that a log is complete.
func (m *eligibility) hasOldVoter() bool {
	return m.sumVotes(func(p *peer) bool { return !p.commitsByQuorum() }) > 0
}

// lastMasterMayBeOld reports whether the last master may have run 0.1.0 or earlier, which acknowledges records without
// a quorum.
func (m *eligibility) lastMasterMayBeOld() bool {
	if m.state == heartbeat.StateOpening {
		return m.term.lastMasterOld
	}
	return slices.ContainsFunc(m.peers, func(p *peer) bool {
		// A peer that left before the followed master's last heartbeat cannot have been the last master.
		leftBefore := p.left && p.heardAt < m.follow.heardAt
		candidate := p.Flags.Has(heartbeat.FlagCandidate) && m.isLatestOfNode(p) && !leftBefore
		return !p.commitsByQuorum() && (candidate || p.Instance == m.follow.Instance)
	})
}

// canCopyLogOf reports whether this instance can expect to get all records of p's log.
func (m *eligibility) canCopyLogOf(p *peer) bool {
	return p == &m.me || m.isConfirmed(p) && (!p.refusesConnections || !m.log.Less(p.Log))
}

// hasCopiedLogOf reports whether this new master has all records of p's log. p must have reported the end of its log
// after this master won the election, because until then the previous master could add records. The witness database
// has no log, so its vote in this term is enough.
func (m *eligibility) hasCopiedLogOf(p *peer) bool {
	switch {
	case p == &m.me:
		return true
	case p.isWitness():
		return p.voteSeq >= m.term.firstSeq
	}
	fresh := p.hasAcked && p.ackedSendTime >= m.term.wonAt
	return fresh && !m.log.Less(p.Log) && !m.log.Less(p.pullTarget)
}

// expectedVerdict returns the verdict that this slave can expect if it wins a claim now.
func (m *eligibility) expectedVerdict() logVerdict {
	switch {
	case m.hasAllOfLastTerm():
		return logProved
	case !m.commitsByQuorum():
		return logDoubtful
	}
	return m.checkLog(m.canCopyLogOf)
}

// mayOpen reports whether a new master that has nothing more to copy may start its work. If committed records are still
// missing after Timers.Down, it steps down, so that a machine that has them can become master.
func (m *Machine) mayOpen() bool {
	t := &m.term
	if !m.commitsByQuorum() || !m.needsVotes() || t.openAnyway {
		return true
	}
	v := logProved
	if !t.hasAllAcknowledged(m.log) && m.on(RuleProof) {
		v = m.checkLog(m.hasCopiedLogOf)
	}
	if v == logProved {
		t.knownComplete = true
		// The log is complete, so any further records of a lost peer were never acknowledged, and are no loss.
		if !m.logAsync {
			t.lostUpTo = heartbeat.LogPos{}
		}
		return true
	}
	t.mayLackCommitted = m.hasOpenLoan()
	refuses := v == logLacking || m.logSync && m.cfg.PromoteWait < 0
	if m.now-t.lastGrowthAt < m.t.Down {
		// Keep waiting if a voter may yet prove the log complete, which spares the operator a warning. One without a
		// copy of the cache can do so as soon as it runs.
		inSight := func(p *peer) bool { return m.canCopyLogOf(p) || m.anyDurable() && p.keepsNoCopy() }
		return !refuses && m.checkLog(inSight) <= v
	}
	if refuses = refuses || m.yieldsToLongerLog(); refuses {
		m.loseMastership(CauseCache, "committed records of the cache may be missing here", heartbeat.InstanceID{})
		m.backoffUntil = m.now + 2*m.t.Down
	}
	return !refuses
}

// yieldsToLongerLog reports whether this new master steps down in favour of a candidate whose additional records it
// could not copy. It does so only once for the records of each term, because that candidate may be unable to become
// master.
func (m *Machine) yieldsToLongerLog() bool {
	if !m.warnsOfPossibleLoss() { // nobody has waited for a commit, so nothing was promised
		return false
	}
	for _, p := range m.peers {
		hasMore := m.log.Less(p.Log) && p.Log.Epoch > m.yieldedForEpoch
		if hasMore && m.isConfirmed(p) && isEligible(p) {
			m.yieldedForEpoch = p.Log.Epoch
			return true
		}
	}
	return false
}

// missingRecordsText explains to the operator that this slave does not take over because it may lack committed records.
// It returns "" if that is not the case.
func (m *eligibility) missingRecordsText() string {
	const remedy = "; if it is lost for good, promote --force goes on without them"
	if !m.commitsByQuorum() || m.expectedVerdict() != logLacking {
		return ""
	}
	sole := m.missingBorrower(m.canCopyLogOf)
	if sole == nil {
		return "too few voters have an intact copy of the cache to show that no committed entries are missing: " +
			"bring back the voter that is away" + remedy
	}
	name := ""
	for _, p := range slices.Concat(m.missing, m.allInstances()) {
		if p.seat().Node != sole.Node {
			continue
		}
		if name = p.Name; m.mayBeClone(p) && m.isSelfOrLatest(p) && m.canCopyLogOf(p) {
			return name + " has the state of a machine that went on alone, under a new name or from a snapshot. " +
				"If it is a clone, bring the original back. Otherwise run promote --force on it"
		}
	}
	return cmp.Or(name, "an instance that is away") +
		" went on alone, and may be the only one with committed entries of the cache: bring it back" + remedy +
		"; if it runs under a new name, run promote --force there"
}

// showsClusterHistory reports whether the packet p shows that the cluster is older than this instance's state
// directory: the sender has cache records, or a list of voters without this instance. The list matters because the
// sender may keep no copy of the cache.
func (m *leadership) showsClusterHistory(p *heartbeat.Packet) bool {
	_, listed := p.Voters.Find(heartbeat.Seat{Node: [4]byte(m.cfg.Node[:4]), Mark: m.disk.Mark})
	return p.Log != heartbeat.LogPos{} || p.Voters.Epoch > 0 && !listed
}

// When a cluster is restored from a backup, one instance has cache records before any list of voters exists. See
// PROTOCOL.md §6.11.

// awaitsFirstCopy reports whether this instance must not become master, because its cache is empty and another one may
// have a restored backup. That applies if it knows of an earlier term, but has no list of voters. It stops waiting once
// it is in contact with all founders, and none of them has records.
func (m *eligibility) awaitsFirstCopy() bool {
	joined := m.cfg.Founding != FoundByVotes && m.cfg.Kept && m.on(RuleFounding)
	if !joined || m.votersAgreed() || m.disk.Reigned == 0 || m.log != (heartbeat.LogPos{}) {
		return false
	}
	return m.lacksAllRecords(m.log) || !m.hearsAllFounders()
}

// hasRestoredLog reports whether this copy is the backup from which the cluster begins, and no term has followed.
func (m *eligibility) hasRestoredLog() bool {
	return m.disk.Restored > 0 && m.disk.Restored == m.disk.Reigned && m.log.Epoch == m.disk.Restored
}
