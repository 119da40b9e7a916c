package election

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// With a quorum, a record of the cache is committed once a majority of the voters has it, see PROTOCOL.md §6.9. The
// cache counts the acknowledgements. This file decides whose acknowledgements count, and keeps the master from changing
// the voters in a way that could lose a committed record.

// Holders tells the master's cache whose acknowledgements count, and how many votes each is worth. A record is
// committed once instances with a quorum of votes have it.
type Holders struct {
	Seq    uint64   // grows with each change, see Committed.Seq
	Quorum int      // number of votes that a record needs
	Slaves []Holder // the other voters that keep a copy
	Own    int      // votes of the master
	// Lent is the number of votes that voters without a copy, such as a witness, have lent to the master. They count
	// for the master's own copy.
	Lent int
	// Lendable is the number of votes of the voters without a copy that the master has borrowed, or can expect to get
	// if it requests them.
	Lendable int
	Forced   bool // an operator has forced this term, so the master's copy is enough
}

// Holder is a slave that keeps a copy of the cache, with the number of votes that its acknowledgement is worth.
type Holder struct {
	Instance heartbeat.InstanceID
	Votes    int
}

// Committed is the input with which the master's cache reports the progress of its commits.
type Committed struct {
	// Seq is the Holders.Seq of the holders that the cache currently uses. The machine ignores a report about earlier
	// holders.
	Seq uint64
	// Complete lists the instances, this one included, that have every record that was committed before the cache
	// received those holders.
	Complete []heartbeat.InstanceID
	// Lagging is true if too few copies keep up with the master to commit a record. A commit then needs the votes of
	// voters without a copy, such as a witness.
	Lagging bool
	// Needed is true if the master should borrow the votes of the voters without a copy now. That is so if a write has
	// had to wait since the copies began to lag, and the settings allow the master to commit without its slaves.
	Needed bool
}

// commitsByQuorum reports whether this instance's cache commits its records by a quorum of voters.
func (m *membership) commitsByQuorum() bool { return m.cfg.Commits && m.cfg.Quorum > 0 }

// recordCommitReport stores the cache's report about its commits, unless the report is about earlier Holders.
func (m *eligibility) recordCommitReport(in Committed) {
	if in.Seq == m.commitHolders.Seq {
		m.term.lastCommitReport = in
		m.recheckVoters = true
	}
}

// publishHolders sets Output.Holders at the beginning of a term, and whenever they have changed.
func (m *Machine) publishHolders() {
	if !m.commitsByQuorum() || !m.state.Reigns() {
		return
	}

	h := m.currentHolders(m.holderBuffer[:0])
	m.holderBuffer = h.Slaves
	if m.term.holdersPublished && h.same(&m.commitHolders) {
		return
	}

	h.Seq = m.commitHolders.Seq + 1
	h.Slaves = slices.Clone(h.Slaves)
	m.commitHolders = h
	m.term.holdersPublished = true
	m.out.Holders = &m.commitHolders
}

// currentHolders returns whose copies and votes count for this master's commits now. It appends the slaves to the given
// buffer.
func (m *eligibility) currentHolders(slaves []Holder) Holders {
	h := Holders{Quorum: int(m.voters.Quorum), Slaves: slaves, Forced: m.isForced()}
	for _, p := range m.allInstances() {
		votes := m.votesOf(p)

		// Only listed voters count. If the simulator switches this rule off, every configured vote does.
		if !m.ruleOn(rule.Holders) {
			votes = int(p.seat().Votes)
		} else if votes == 0 || !m.isListedVoter(p) {
			continue
		}

		switch {
		case p == &m.selfBuffer:
			h.Own = votes
		case !m.isNewestProcessOfPeer(p):
			continue // the entry is left over from before a restart
		case m.hasLentVotes(p):
			h.Lent += votes
			h.Lendable += votes
		case !p.keepsNoCopy():
			h.Slaves = append(h.Slaves, Holder{Instance: p.Instance, Votes: votes})
		case m.inTwoWayContact(p):
			// A reachable voter without a copy of the cache would lend its votes on request.
			h.Lendable += votes
		}
	}
	return h
}

func (h *Holders) same(o *Holders) bool {
	sameVotes := h.Own == o.Own && h.Lent == o.Lent && h.Lendable == o.Lendable
	sameRule := h.Quorum == o.Quorum && h.Forced == o.Forced
	return sameVotes && sameRule && slices.Equal(h.Slaves, o.Slaves)
}

// hasAllCommitted reports whether p is known to have every record that was committed before the last change of
// Output.Holders.
func (m *eligibility) hasAllCommitted(p *peer) bool {
	c := &m.term.lastCommitReport
	return c.Seq == m.commitHolders.Seq && slices.Contains(c.Complete, p.Instance)
}

// keepsCommittedRecords reports whether the master can change the list of voters to v without risking a committed
// record. It can if those voters in v that may lack such a record are too few to elect a master by themselves.
func (m *eligibility) keepsCommittedRecords(v announce.Voters) bool {
	if !m.commitsByQuorum() || !m.ruleOn(rule.CatchUp) {
		return true
	}

	lacking := 0
	for _, s := range v.Seats {
		// An entry has the mark Vacant while its voter is being replaced by a reinstalled machine. Neither machine can
		// vote meanwhile, so the entry does not count.
		if s.Mark != announce.Vacant {
			lacking += int(s.Votes)
		}
	}
	for _, p := range m.allInstances() {
		i, sure := v.Find(p.seat())
		if sure && m.isCurrentProcess(p) && m.hasOrLocatesCommitted(p) {
			lacking -= int(v.Seats[i].Votes)
		}
	}

	if lacking < int(v.Quorum) {
		return true
	}

	// Wait for the new voters to copy the records. Unless the settings promise that nothing is lost, the wait is
	// limited.
	if m.term.newVoterCopyingSince == 0 {
		m.term.newVoterCopyingSince = m.now
	}
	return !m.promisesNoDataLoss() && m.now-m.term.newVoterCopyingSince >= 2*m.timers.Down
}

// hasOrLocatesCommitted reports whether a later master can find all committed records with the help of the voter p. It
// can if p has them itself. A voter without a copy of the cache, such as a witness, helps too if it has let its votes
// count for this master's copy. It then sends later masters to this machine for the records.
func (m *eligibility) hasOrLocatesCommitted(p *peer) bool {
	return m.hasAllCommitted(p) || m.hasLentVotes(p)
}

// promisesNoDataLoss reports whether the settings promise that no acknowledged record is lost. Without that promise,
// a new voter is admitted even if its cache cannot replicate, for example because a port is closed.
func (m *eligibility) promisesNoDataLoss() bool {
	return m.syncReplication || m.copyFlags.Has(heartbeat.CopyDurable)
}

// isCurrentProcess reports whether p is this instance, or the latest process of another machine. It is false for the
// entries that remain from before a restart.
func (m *leadership) isCurrentProcess(p *peer) bool {
	return p == &m.selfBuffer || m.isNewestProcessOfPeer(p)
}

// commitState is what a master knows of the commits of its term.
type commitState struct {
	// holdersPublished is true once Output.Holders has been set in this term.
	holdersPublished bool
	// lastCommitReport is the last report of the cache about its commits.
	lastCommitReport Committed
	// newVoterCopyingSince is since when a change of the voters has waited for a new voter to copy the cache, or 0.
	newVoterCopyingSince time.Duration
	// borrowRequestSeq is 0 while this master can commit with its slaves. When they lag, it asks the voters without a
	// copy of the cache to let their votes count for its own copy (see log_loan.go). borrowRequestSeq is then the
	// sequence number of the first packet with that request.
	borrowRequestSeq uint64
	// announcedLoanFlag is what this master has last told the voters without a copy of the cache: that it borrows their
	// votes, that it returns them, or neither (0). See loanFlag.
	announcedLoanFlag heartbeat.CopyFlags
}
