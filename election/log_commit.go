package election

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// With a quorum, a record of the cache is committed once a majority of the voters has it, see PROTOCOL.md §6.9. The
// cache counts the acknowledgements. This file decides whose acknowledgements count, and keeps the master from changing
// the voters in a way that could lose a committed record.

// Holders says whose copies count when the master commits a record.
type Holders struct {
	Seq    uint64   // grows with each change, see Committed.Seq
	Quorum int      // number of votes that a record needs
	Slaves []Holder // the other voters that keep a copy
	Own    int      // votes of the master
	Lent   int      // votes of voters without a copy, which count for the master's copy
	// Lendable is the number of votes that the master has borrowed, or can expect to get if it requests them.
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
	// Lagging is true if the copies do not reach the quorum without borrowed votes.
	Lagging bool
	// Needed is true if a write has had to wait since the copies began to lag, and the settings allow the master to
	// commit without its slaves.
	Needed bool
}

// commitsByQuorum reports whether the caller commits the cache's records by a quorum of voters.
func (m *membership) commitsByQuorum() bool { return m.cfg.Commits && m.cfg.Quorum > 0 }

func (m *eligibility) noteCommitted(in Committed) {
	if in.Seq == m.holders.Seq {
		m.term.committed = in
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
	if m.term.hasHolders && h.same(&m.holders) {
		return
	}
	h.Seq = m.holders.Seq + 1
	h.Slaves = slices.Clone(h.Slaves)
	m.holders = h
	m.term.hasHolders = true
	m.out.Holders = &m.holders
}

func (m *eligibility) currentHolders(slaves []Holder) Holders {
	h := Holders{Quorum: int(m.voters.Quorum), Slaves: slaves, Forced: m.isForced()}
	for _, p := range m.allInstances() {
		votes := m.votesOf(p)
		if !m.on(RuleHolders) {
			votes = int(p.seat().Votes)
		} else if votes == 0 || !m.isListed(p) {
			continue
		}
		switch {
		case p == &m.me:
			h.Own = votes
		case !m.isLatestOfNode(p):
		case m.hasLentVotes(p):
			h.Lent += votes
			h.Lendable += votes
		case !p.keepsNoCopy():
			h.Slaves = append(h.Slaves, Holder{Instance: p.Instance, Votes: votes})
		case m.isConfirmed(p):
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

// hasAllCommitted reports whether p surely has every record that was committed before the holders last changed.
func (m *eligibility) hasAllCommitted(p *peer) bool {
	c := &m.term.committed
	return c.Seq == m.holders.Seq && slices.Contains(c.Complete, p.Instance)
}

// listKeepsCommitted reports whether the master can change the list of voters to v without risking a committed record.
// It can if those voters in v that may lack such a record are too few to elect a master by themselves.
func (m *eligibility) listKeepsCommitted(v heartbeat.Voters) bool {
	if !m.commitsByQuorum() || !m.on(RuleCatchUp) {
		return true
	}
	lacking := 0
	for _, s := range v.Seats {
		// A vacant seat has no voter that could help to elect a master.
		if s.Mark != heartbeat.Vacant {
			lacking += int(s.Votes)
		}
	}
	for _, p := range m.allInstances() {
		i, sure := v.Find(p.seat())
		if sure && m.isSelfOrLatest(p) && m.accountsForCommitted(p) {
			lacking -= int(v.Seats[i].Votes)
		}
	}
	if lacking < int(v.Quorum) {
		return true
	}
	if m.term.catchUpSince == 0 {
		m.term.catchUpSince = m.now
	}
	return !m.prefersCacheToService() && m.now-m.term.catchUpSince >= 2*m.t.Down
}

// accountsForCommitted reports whether a later master could find all committed records through the voter p. It could if
// p has the records, or if p has lent its votes to this master, and so knows that the records are here.
func (m *eligibility) accountsForCommitted(p *peer) bool {
	return m.hasAllCommitted(p) || m.hasLentVotes(p)
}

// prefersCacheToService reports whether the settings promise that no acknowledged record is lost. Without that promise,
// a new voter is admitted even if its cache cannot replicate, for example because a port is closed.
func (m *eligibility) prefersCacheToService() bool {
	return m.logSync || m.copyFlags.Has(heartbeat.CopyDurable)
}

// isSelfOrLatest reports whether p is this instance, or the latest process of another machine. It is false for the
// entries that remain from before a restart.
func (m *leadership) isSelfOrLatest(p *peer) bool { return p == &m.me || m.isLatestOfNode(p) }

// commitState is what a master knows of the commits of its term.
type commitState struct {
	// hasHolders is true once the cache has been told, in this term, whose copies count.
	hasHolders bool
	// committed is the last report of the cache about its commits.
	committed Committed
	// catchUpSince is since when a change of the voters has waited for a new voter to copy the cache, or 0.
	catchUpSince time.Duration
	// borrowSeq is the sequence number of the first packet with which this master asked to borrow votes, or 0 if it
	// does not ask. See log_loan.go.
	borrowSeq uint64
	// announcedLoanFlag is what this master last asked of the voters without a copy: CopyBorrow to lend their votes,
	// CopyReturn to take them back, or 0 for no change.
	announcedLoanFlag heartbeat.CopyFlags
}
