package election

import (
	"cmp"
	"slices"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// Two quorums have a voter in common. So a new master has every committed record if voters with a quorum of votes
// have forgotten nothing, and none of them has a better log. This file decides whether that is so, and what a new
// master does if it is not. See PROTOCOL.md §6.9.

// verdict says whether a log has every committed record.
type verdict uint8

const (
	// lacking means that committed records may be on a machine that is away. Only an operator overrules that.
	lacking verdict = iota
	// doubtful means that there is no proof, and that waiting may not bring one.
	doubtful
	proved
)

// checkLog returns the verdict on a log that is at least as good as those of the instances for which covers is true.
func (m *eligibility) checkLog(covers func(*peer) bool) verdict {
	earlier := m.lastMasterMayBeOld()
	vouching := m.votesBy(func(p *peer) bool { return m.isListed(p) && m.vouches(p, covers) })
	switch {
	case vouching >= int(m.voters.Quorum) && !earlier:
		return proved
	case m.missingBorrower(covers) != nil:
		return lacking
	case earlier || m.hasOldVoter() || !m.anyDurable():
		return doubtful
	}
	// A disk that is away has what it acknowledged. Once all copies are here, there is nothing better to wait for.
	strict := m.votersAreHere()
	here := func(p *peer) bool {
		return covers(p) && !(strict && m.mayBeClone(p)) || p.Copy.Flags.Has(heartbeat.CopyNone)
	}
	if m.votesBy(here) < m.voters.Total() {
		return lacking
	}
	return doubtful
}

// vouches reports whether every record that was committed with p's votes is in a covered log.
func (m *eligibility) vouches(p *peer, covers func(*peer) bool) bool {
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
	strict := m.votersAreHere()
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

// votersAreHere reports whether a quorum of the listed voters is heard. If none is, only renamed containers can elect a
// master, and there is no original to wait for.
func (m *eligibility) votersAreHere() bool { return m.votesBy(m.isHeardVoter) >= int(m.voters.Quorum) }

// loanIsOut reports whether a voter has lent its votes, and has not got them back.
func (m *eligibility) loanIsOut() bool {
	return m.anyInstance(func(p *peer) bool { return m.isHeardVoter(p) && !p.Copy.Sole.IsZero() })
}

func (m *eligibility) isHeardVoter(p *peer) bool {
	return m.isListed(p) && m.isPresent(p) && m.isHeard(p)
}

// anyInstance reports whether match is true for this instance or the latest process of another node.
func (m *eligibility) anyInstance(match func(*peer) bool) bool {
	return slices.ContainsFunc(m.allInstances(), func(p *peer) bool { return match(p) && m.isPresent(p) })
}

// anyDurable reports whether some voter's votes count only for what is on its disk.
func (m *eligibility) anyDurable() bool {
	return m.votesBy(func(p *peer) bool { return p.Copy.Flags.Has(heartbeat.CopyDurable) }) > 0
}

// hasOldVoter reports whether a voter runs an earlier release, which can never vouch.
func (m *eligibility) hasOldVoter() bool {
	return m.votesBy(func(p *peer) bool { return !p.commits() }) > 0
}

// lastMasterMayBeOld reports whether the last master may have run a release that acknowledges without a quorum.
func (m *eligibility) lastMasterMayBeOld() bool {
	if m.state == heartbeat.StateOpening {
		return m.term.earlier
	}
	return slices.ContainsFunc(m.peers, func(p *peer) bool {
		leftBefore := p.left && p.heardAt < m.follow.at // the followed master was heard after its goodbye
		candidate := p.Flags.Has(heartbeat.FlagCandidate) && m.isLatest(p) && !leftBefore
		return !p.commits() && (candidate || p.Instance == m.follow.Instance)
	})
}

// canCover reports whether this instance can expect to get all records of p's log.
func (m *eligibility) canCover(p *peer) bool {
	return p == &m.me || m.confirmed(p) && (!p.refused || !m.log.Less(p.Log))
}

// hasCovered reports whether this new master has all records of p's log. The packet that says how far that log
// goes must have been sent after the claim was won, because until then the last master may have added to it. The
// database witness has no log, and reports its loan with its vote.
func (m *eligibility) hasCovered(p *peer) bool {
	switch {
	case p == &m.me:
		return true
	case p.isWitness():
		return p.ackSeq >= m.term.firstSeq
	}
	fresh := p.echoed && p.echoAt >= m.term.wonAt
	return fresh && !m.log.Less(p.Log) && !m.log.Less(p.target)
}

// expectedVerdict returns the verdict that this slave can expect if it wins a claim now.
func (m *eligibility) expectedVerdict() verdict {
	switch {
	case m.hasLastTerm():
		return proved
	case !m.commits():
		return doubtful
	}
	return m.checkLog(m.canCover)
}

// mayOpen reports whether a new master that has nothing more to copy may start its work. If it cannot get the
// committed records within T_down, it gives its term up, so that a machine that has them can claim.
func (m *Machine) mayOpen() bool {
	t := &m.term
	if !m.commits() || !m.needsVotes() || t.openAnyway {
		return true
	}
	v := proved
	if !t.hasAllAcknowledged(m.log) && m.on(RuleProof) {
		v = m.checkLog(m.hasCovered)
	}
	if v == proved {
		t.sure = true
		if !m.logAsync { // records beyond this log were not acknowledged, so nobody misses them
			t.lost = heartbeat.LogPos{}
		}
		return true
	}
	t.lacking = m.loanIsOut()
	refuses := v == lacking || m.logSync && m.cfg.PromoteWait < 0
	if m.now-t.grewAt < m.t.Down {
		// A voter without a copy answers as soon as it runs, and may spare the operator a warning.
		inSight := func(p *peer) bool { return m.canCover(p) || m.anyDurable() && p.keepsNoCopy() }
		return !refuses && m.checkLog(inSight) <= v
	}
	if refuses = refuses || m.givesWay(); refuses {
		m.lose(CauseCache, "committed records of the cache may be missing here", heartbeat.InstanceID{})
		m.backoffUntil = m.now + 2*m.t.Down
	}
	return !refuses
}

// givesWay reports whether this new master steps down because it could not copy the records that another candidate has.
// That candidate may be unable to become master. So givesWay notes the term of those records, and returns false when
// it meets records of the same term again.
func (m *Machine) givesWay() bool {
	if !m.reportsDoubt() { // nobody has waited for a commit, so nothing was promised
		return false
	}
	for _, p := range m.peers {
		hasMore := m.log.Less(p.Log) && p.Log.Epoch > m.gaveWayFor
		if hasMore && m.confirmed(p) && eligible(p) {
			m.gaveWayFor = p.Log.Epoch
			return true
		}
	}
	return false
}

// missingRecordsText says why this slave does not claim although there is no master, or "" if no record keeps it from
// claiming.
func (m *eligibility) missingRecordsText() string {
	const remedy = "; if it is lost for good, promote --force goes on without them"
	if !m.commits() || m.expectedVerdict() != lacking {
		return ""
	}
	sole := m.missingBorrower(m.canCover)
	if sole == nil {
		return "too few voters have an intact copy of the cache to show that no committed entries are missing: " +
			"bring back the voter that is away" + remedy
	}
	name := ""
	for _, p := range slices.Concat(m.missing, m.allInstances()) {
		if p.seat().Node != sole.Node {
			continue
		}
		if name = p.Name; m.mayBeClone(p) && m.isPresent(p) && m.canCover(p) {
			return name + " has the state of a machine that went on alone, under a new name or from a snapshot. " +
				"If it is a clone, bring the original back. Otherwise run promote --force on it"
		}
	}
	return cmp.Or(name, "an instance that is away") +
		" went on alone, and may be the only one with committed entries of the cache: bring it back" + remedy +
		"; if it runs under a new name, run promote --force there"
}

// showsPast reports whether the packet shows that the cluster had records, or voters, before this instance came. A
// voter without a copy may be the only one that is left of that time.
func (m *leadership) showsPast(p *heartbeat.Packet) bool {
	_, listed := p.Voters.Find(heartbeat.Seat{Node: [4]byte(m.cfg.Node[:4]), Mark: m.disk.Mark})
	return p.Log != heartbeat.LogPos{} || p.Voters.Epoch > 0 && !listed
}

// A cluster that is restored from a backup has a log before it has voters. See PROTOCOL.md §6.11.

// awaitsFirstCopy reports whether this instance has joined a cluster that has had a term, and has neither its voters
// nor any of its records yet. It then claims only if all founders are here, and none of them has records.
func (m *eligibility) awaitsFirstCopy() bool {
	joined := m.cfg.Founding != FoundByVotes && m.cfg.Kept && m.on(RuleFounding)
	if !joined || m.agreed() || m.disk.Reigned == 0 || m.log != (heartbeat.LogPos{}) {
		return false
	}
	return m.lacksAllRecords(m.log) || !m.foundersAreHere()
}

// hasRestoredLog reports whether this copy is the backup from which the cluster begins, and no term has followed.
func (m *eligibility) hasRestoredLog() bool {
	return m.disk.Restored > 0 && m.disk.Restored == m.disk.Reigned && m.log.Epoch == m.disk.Restored
}
