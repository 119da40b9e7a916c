package election

import (
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// A master moves the list of voters toward the one that it wants in steps. Any two majorities, one before a step and
// one after it, have a voter in common. See PROTOCOL.md §6.4.

// voterChange is the last change of the voters that a master has made.
type voterChange struct {
	from heartbeat.Voters // the list before the change; zero if the change cannot be taken back
	at   time.Duration
}

// updateVoters keeps the list of voters up to date. The master creates the first list once enough instances can
// store it. After that it changes the list in small steps, and waits for a majority to store each one.
//
// A master without the votes of the listed voters replaces the whole list at once. That happens after a
// forced promotion, or if it was elected by reinstalled machines or renamed containers.
func (m *Machine) updateVoters() {
	decides := m.state.Reigns() || m.state == heartbeat.StateClaiming && !m.on(RuleByMaster)
	if m.cfg.Quorum == 0 || m.votersAgreed() && !decides {
		return
	}
	next, own := m.wantedVoters(), m.voters.Epoch == m.epoch()
	switch {
	case !m.votersAgreed():
		if !m.state.Reigns() || !m.needsVotes() || m.wouldKeepLease(next) {
			m.voters = next
		}
		// Releases before 0.1.0 cannot store a list of voters.
		storing := m.sumVotes(func(p *peer) bool { return m.isConfirmed(p) && p.Traits.Has(heartbeat.TraitVoters) })
		if next = m.voters; !m.state.Reigns() || !m.on(RuleAgreed) || storing < firstMasterVotes(next.Quorum) {
			return
		}
	case !m.needsVotes() || m.groupVotesUntil(m.term.firstSeq, m.term.epoch, true) <= m.now:
		m.term.lastVoterChange = voterChange{}
		if m.state.Reigns() && m.needsVotes() && !m.wouldKeepLease(next) {
			// Wait, because this master would lose its lease under a list that lacks the instances that vote for it.
			return
		}
	case !own && m.on(RuleStamp):
		// A new master first republishes the list of voters under its own epoch. This cancels any change that
		// its predecessor left unfinished.
		next = m.voters
	default:
		next = m.nextVoters(next)
	}
	if own && next.Same(m.voters) {
		return
	}
	if next.Epoch, next.N = m.epoch(), m.firstListNumber(); own {
		next.N = m.voters.N + 1
	}
	m.setVoters(next)
}

// nextVoters returns the next list on the way to want, or the present one if the master has to wait.
func (m *Machine) nextVoters(want heartbeat.Voters) heartbeat.Voters {
	t := &m.term
	switch {
	case m.mustUndoVoterChange():
		back := t.lastVoterChange.from
		t.lastVoterChange = voterChange{}
		return back
	case !m.votersStored() && m.on(RuleStep):
		return m.voters
	case want.Same(m.voters):
		t.lastVoterChange, t.catchUpSince = voterChange{}, 0
		return m.voters
	case !m.listKeepsCommitted(want):
		// Wait until the new voters have copied the committed records, before any old voter is removed.
		return m.voters
	}
	next := m.voters.Step(want, func(v heartbeat.Voters) bool {
		widens := v.Quorum > max(want.Quorum, m.voters.Quorum)
		return (!widens || m.on(RuleAddFirst)) && m.wouldKeepLease(v) && m.listKeepsCommitted(v)
	})
	if !next.Same(m.voters) {
		t.lastVoterChange = voterChange{from: m.voters, at: m.now}
	}
	return next
}

// mustUndoVoterChange reports whether the master has to return to the previous list of voters, because the new list
// needs a voter that has died or does not store it. That is safe even if not all voters have the new list yet: only
// these two lists are in use, and their majorities overlap.
func (m *leadership) mustUndoVoterChange() bool {
	last := &m.term.lastVoterChange
	if last.from.Quorum == 0 || !m.on(RuleTakeBack) || !m.wouldKeepLease(last.from) {
		return false
	}
	overdue := m.voters.Quorum > last.from.Quorum && m.now-last.at > m.t.Down && !m.votersStored()
	return overdue || !m.wouldKeepLease(m.voters)
}

// votersStored reports whether a majority is known to have stored the present list of voters. A master counts only the
// voters that vote for it. Any other may have voted for a rival just before it stored the list, and that rival could
// still win under the old list.
func (m *leadership) votersStored() bool {
	stored := m.sumVotes(func(p *peer) bool {
		bound := p == &m.me || !m.state.Reigns() || p.voteSeq >= m.term.firstSeq
		return bound && m.isConfirmed(p) && m.isListed(p) && !p.Voters.Older(&m.voters)
	})
	return stored >= int(m.voters.Quorum)
}

// wouldKeepLease reports whether at least half of this master's lease would remain if only the votes of the
// voters in v counted.
func (m *leadership) wouldKeepLease(v heartbeat.Voters) bool {
	now := m.voters
	m.voters = v
	lasts := m.groupVotesUntil(m.term.firstSeq, m.term.epoch, true) >= m.now+m.lease()/2
	m.voters = now
	return lasts
}

// noteVoterNews sets recheckVoters if the packet p differs from the sender's previous one in a way that may allow the
// next change of the voters.
func (m *leadership) noteVoterNews(sender *peer, p *heartbeat.Packet) {
	if p.Wish != sender.Wish || sender.Voters.Older(&p.Voters) || p.Kind == heartbeat.KindLeave {
		m.recheckVoters = true
	}
}

// tickSeats lets a master make the next change of the voters at once, and not with its next heartbeat. A stopping voter
// waits for these changes, and the cluster tolerates fewer failures while they are incomplete.
func (m *Machine) tickSeats() {
	if m.recheckVoters && m.state.Reigns() && m.votersAgreed() {
		m.updateVoters()
	}
	m.recheckVoters = false
}

// announceVoters sends a heartbeat as soon as a new list of voters is stored, because the master's next change of the
// list waits for that.
func (m *Machine) announceVoters() {
	m.beat.next, m.recheckVoters = m.now, true
}
