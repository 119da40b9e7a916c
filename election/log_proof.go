package election

import (
	"cmp"
	"slices"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// Two quorums have a voter in common. So a new master has every committed record if voters with a quorum of votes
// have forgotten nothing, and none of them has a better log. This file decides whether that is so, and what a new
// master does if it is not. See PROTOCOL.md §6.9.

// logVerdict says whether a log has every committed record.
type logVerdict uint8

const (
	// logLacking means that committed records may be on a machine that is away. Only an operator overrules that.
	logLacking logVerdict = iota
	// logDoubtful means that there is no proof, and that waiting may not bring one.
	logDoubtful
	logProved
)

// checkLog returns the verdict on a log that is at least as good as those of the instances for which covers is true.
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
	// A disk that is away has what it acknowledged. Once all copies are here, there is nothing better to wait for.
	strict := m.hearsListedQuorum()
	here := func(p *peer) bool {
		return covers(p) && !(strict && m.mayBeClone(p)) || p.Copy.Flags.Has(heartbeat.CopyNone)
	}
	if m.sumVotes(here) < m.voters.Total() {
		return logLacking
	}
	return logDoubtful
}

// vouchesForLog reports whether every record that was committed with p's votes is in a covered log.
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

// missingBorrower returns the loan of a voter to a machine whose log is not covered, or nil. A machine that was
// installed anew under the borrower's name counts, because the records will not come back then.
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

// mayBeClone reports whether p has the state of a voter under a new mark. The original may then have later records.
func (m *eligibility) mayBeClone(p *peer) bool { return p.Seniority.Served && !m.isListed(p) }

// hearsListedQuorum reports whether a quorum of the listed voters is heard. If none is, only renamed containers can elect a
// master, and there is no original to wait for.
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

// anyInstance reports whether match is true for this instance or the latest process of another node.
func (m *eligibility) anyInstance(match func(*peer) bool) bool {
	return slices.ContainsFunc(m.allInstances(), func(p *peer) bool { return match(p) && m.isSelfOrLatest(p) })
}

// anyDurable reports whether some voter's votes count only for what is on its disk.
func (m *eligibility) anyDurable() bool {
	return m.sumVotes(func(p *peer) bool { return p.Copy.Flags.Has(heartbeat.CopyDurable) }) > 0
}

// hasOldVoter reports whether a voter runs an earlier release, which can never vouch.
func (m *eligibility) hasOldVoter() bool {
	return m.sumVotes(func(p *peer) bool { return !p.commitsByQuorum() }) > 0
}

// lastMasterMayBeOld reports whether the last master may have run a release that acknowledges without a quorum.
func (m *eligibility) lastMasterMayBeOld() bool {
	if m.state == heartbeat.StateOpening {
		return m.term.lastMasterOld
	}
	return slices.ContainsFunc(m.peers, func(p *peer) bool {
		leftBefore := p.left && p.heardAt < m.follow.heardAt // the followed master was heard after its goodbye
		candidate := p.Flags.Has(heartbeat.FlagCandidate) && m.isLatestOfNode(p) && !leftBefore
		return !p.commitsByQuorum() && (candidate || p.Instance == m.follow.Instance)
	})
}

// canCopyLogOf reports whether this instance can expect to get all records of p's log.
func (m *eligibility) canCopyLogOf(p *peer) bool {
	return p == &m.me || m.isConfirmed(p) && (!p.refusesConnections || !m.log.Less(p.Log))
}

// hasCopiedLogOf reports whether this new master has all records of p's log. The packet that says how far that log
// goes must have been sent after the claim was won, because until then the last master may have added to it. The
// database witness has no log, and reports its loan with its vote.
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

// mayOpen reports whether a new master that has nothing more to copy may start its work. If it cannot get the
// committed records within T_down, it gives its term up, so that a machine that has them can claim.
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
		if !m.logAsync { // records beyond this log were not acknowledged, so nobody misses them
			t.lostUpTo = heartbeat.LogPos{}
		}
		return true
	}
	t.mayLackCommitted = m.hasOpenLoan()
	refuses := v == logLacking || m.logSync && m.cfg.PromoteWait < 0
	if m.now-t.lastGrowthAt < m.t.Down {
		// A voter without a copy answers as soon as it runs, and may spare the operator a warning.
		inSight := func(p *peer) bool { return m.canCopyLogOf(p) || m.anyDurable() && p.keepsNoCopy() }
		return !refuses && m.checkLog(inSight) <= v
	}
	if refuses = refuses || m.yieldsToLongerLog(); refuses {
		m.loseMastership(CauseCache, "committed records of the cache may be missing here", heartbeat.InstanceID{})
		m.backoffUntil = m.now + 2*m.t.Down
	}
	return !refuses
}

// yieldsToLongerLog reports whether this new master steps down because it could not copy the records that another candidate has.
// That candidate may be unable to become master. So yieldsToLongerLog notes the term of those records, and returns false when
// it meets records of the same term again.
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

// missingRecordsText says why this slave does not claim although there is no master, or "" if no record keeps it from
// claiming.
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

// showsClusterHistory reports whether the packet shows that the cluster had records, or voters, before this instance came. A
// voter without a copy may be the only one that is left of that time.
func (m *leadership) showsClusterHistory(p *heartbeat.Packet) bool {
	_, listed := p.Voters.Find(heartbeat.Seat{Node: [4]byte(m.cfg.Node[:4]), Mark: m.disk.Mark})
	return p.Log != heartbeat.LogPos{} || p.Voters.Epoch > 0 && !listed
}

// A cluster that is restored from a backup has a log before it has voters. See PROTOCOL.md §6.11.

// awaitsFirstCopy reports whether this instance has joined a cluster that has had a term, and has neither its voters
// nor any of its records yet. It then claims only if all founders are here, and none of them has records.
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
