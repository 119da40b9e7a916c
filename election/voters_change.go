package election

import (
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// A master changes the list of voters in small steps, so that any majority before a step overlaps any majority after
// it. See PROTOCOL.md §6.4.

// voterChange is the last change of the voters that a master has made.
type voterChange struct {
	previousList announce.Voters // the list before the change; zero if the change cannot be taken back
	at           time.Duration
}

// updateVoters keeps the list of voters up to date. The master creates the first list once enough instances can
// store it. After that it changes the list in small steps, and waits for a majority to store each one.
//
// A master that the listed voters did not elect replaces the whole list at once. That is the case after a forced
// promotion, or if reinstalled machines or renamed containers have elected it.
func (m *Machine) updateVoters() {
	decides := m.state.Reigns() || (m.state == heartbeat.StateClaiming && !m.ruleOn(rule.ByMaster))
	if m.cfg.Quorum == 0 || (m.votersAgreed() && !decides) {
		return
	}

	next := m.wantedVoters()
	own := m.voters.Epoch == m.epoch()
	switch {
	case !m.votersAgreed():
		// No list is agreed yet, so each instance uses its own choice. A master keeps its present one if the new one
		// would cost it its lease.
		if !m.state.Reigns() || !m.needsVotes() || m.wouldKeepLease(next) {
			m.voters = next
		}

		// An instance without a quorum stores no list of voters.
		storing := m.sumVotes(func(p *peer) bool { return m.inTwoWayContact(p) && p.Traits.Has(announce.TraitVoters) })
		next = m.voters
		if !m.state.Reigns() || !m.ruleOn(rule.Agreed) || storing < firstMasterVotes(next.Quorum) {
			return
		}
	case !m.needsVotes() || m.groupMajorityExpiresAt(m.term.firstSeq, m.term.epoch, true) <= m.now:
		// This master was forced, or was not elected by the listed voters, so it replaces the whole list.
		m.term.lastVoterChange = voterChange{}
		if m.state.Reigns() && m.needsVotes() && !m.wouldKeepLease(next) {
			// Wait, because this master would lose its lease under a list that lacks the instances that vote for it.
			return
		}
	case !own && m.ruleOn(rule.Stamp):
		// A new master first republishes the list of voters under its own epoch. This cancels any change that
		// its predecessor left unfinished.
		next = m.voters
	default:
		next = m.nextVoters(next)
	}

	if own && next.Same(m.voters) {
		return
	}
	next.Epoch = m.epoch()
	next.N = m.firstVoterListNumber()
	if own {
		next.N = m.voters.N + 1
	}
	m.setVoters(next)
}

// nextVoters returns the next list of voters on the way to want, or the present list if the master has to wait. If the
// last change has failed, it returns the list from before that.
func (m *Machine) nextVoters(want announce.Voters) announce.Voters {
	t := &m.term
	switch {
	case m.mustUndoVoterChange():
		back := t.lastVoterChange.previousList
		t.lastVoterChange = voterChange{}
		return back
	case !m.majorityStoredVoters() && m.ruleOn(rule.Step):
		return m.voters
	case want.Same(m.voters):
		t.lastVoterChange = voterChange{}
		t.newVoterCopyingSince = 0
		return m.voters
	case !m.keepsCommittedRecords(want):
		// Wait until the new voters have copied the committed records, before any old voter is removed.
		return m.voters
	}

	next := m.voters.Step(want, func(v announce.Voters) bool {
		// The quorum is raised for a moment if a new voter is added before an old one is removed.
		widens := v.Quorum > max(want.Quorum, m.voters.Quorum)
		if widens && !m.ruleOn(rule.AddFirst) {
			return false
		}
		return m.wouldKeepLease(v) && m.keepsCommittedRecords(v)
	})
	if !next.Same(m.voters) {
		t.lastVoterChange = voterChange{previousList: m.voters, at: m.now}
	}
	return next
}

// mustUndoVoterChange reports whether the master has to return to the previous list of voters, because the new list
// needs a voter that has died or does not store it. That is safe even if not all voters have the new list yet: only
// these two lists are in use, and their majorities overlap.
func (m *leadership) mustUndoVoterChange() bool {
	last := &m.term.lastVoterChange
	if last.previousList.Quorum == 0 || !m.ruleOn(rule.TakeBack) || !m.wouldKeepLease(last.previousList) {
		return false
	}
	overdue := m.voters.Quorum > last.previousList.Quorum && m.now-last.at > m.timers.Down && !m.majorityStoredVoters()
	return overdue || !m.wouldKeepLease(m.voters)
}

// majorityStoredVoters reports whether a majority is known to have stored the present list of voters. A master counts
// only voters that vote for it, because the others may have voted for a rival that could still win under the old list.
func (m *leadership) majorityStoredVoters() bool {
	stored := m.sumVotes(func(p *peer) bool {
		bound := p == &m.selfBuffer || !m.state.Reigns() || p.votedOnSeq >= m.term.firstSeq
		if !bound || !m.inTwoWayContact(p) {
			return false
		}
		return m.isListedVoter(p) && !p.Voters.Older(&m.voters)
	})
	return stored >= int(m.voters.Quorum)
}

// wouldKeepLease reports whether at least half of this master's lease would remain if only the votes of the
// voters in v counted.
func (m *leadership) wouldKeepLease(v announce.Voters) bool {
	now := m.voters
	m.voters = v
	lasts := m.groupMajorityExpiresAt(m.term.firstSeq, m.term.epoch, true) >= m.now+m.lease()/2
	m.voters = now
	return lasts
}

// scheduleVoterRecheck sets recheckVoters if the packet p differs from the sender's previous one in a way that may
// allow the next change of the voters.
func (m *leadership) scheduleVoterRecheck(sender *peer, p *heartbeat.Packet) {
	if p.Wish != sender.Wish || sender.Voters.Older(&p.Voters) || p.Kind == heartbeat.KindLeave {
		m.recheckVoters = true
	}
}

// tickVoterChange lets a master make the next change of the voters at once, and not with its next heartbeat. A stopping
// voter waits for these changes, and the cluster tolerates fewer failures while they are incomplete.
func (m *Machine) tickVoterChange() {
	if m.recheckVoters && m.state.Reigns() && m.votersAgreed() {
		m.updateVoters()
	}
	m.recheckVoters = false
}

// announceVoters sends a heartbeat as soon as a new list of voters is stored, because the master's next change of the
// list waits for that.
func (m *Machine) announceVoters() {
	m.heartbeats.next = m.now
	m.recheckVoters = true
}
