package election

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// A voter without a copy of the cache, such as a witness, cannot acknowledge records. It can lend its votes to the
// master's copy instead, so that the master can commit while its slave is down. The voter stores which master has
// borrowed them, and names that machine to every later master, which has to copy the log from it before it works.

// Loan is stored by a voter that keeps no copy of the cache, such as a witness. Such a voter can lend its votes to the
// master, which then commits records with its own copy alone. The Loan names that master, because it may be the only
// machine that has those records.
type Loan struct {
	// Known is true if To is up to date. It becomes true when a master borrows or returns the votes, and false whenever
	// the voter keeps a copy of the cache.
	Known bool
	// To is the master that has borrowed the votes; zero = none.
	To announce.Machine
}

// keepsNoCopy reports whether the peer keeps no copy of the cache. An instance without a quorum sends no flag for
// that, but it is then no candidate and has an empty log.
func (p *peer) keepsNoCopy() bool {
	if p.commitsByQuorum() {
		return p.Copy.Flags.Has(heartbeat.CopyNone)
	}
	return !p.Flags.Has(heartbeat.FlagCandidate) && p.Log == heartbeat.LogPos{}
}

// commitsByQuorum reports whether the peer commits by a quorum of voters. It does not without failover.quorum.
func (p *peer) commitsByQuorum() bool { return p.Copy.Flags.Has(heartbeat.CopyCommits) }

// hasLentVotes reports whether the votes of p, a voter without a copy of the cache, count for this master's own copy.
// They do once p has answered the master's request, and has stored which master borrows them. Later masters learn from
// that where the committed records are.
//
// A voter without a quorum does not store that, so its answer is enough. That is safe, because later masters do not
// rely on such a voter to name the borrower.
func (m *eligibility) hasLentVotes(p *peer) bool {
	asked := m.term.borrowRequestSeq
	if asked == 0 || p == &m.selfBuffer || !p.keepsNoCopy() {
		return false
	}
	stored := p.Copy.Flags.Has(heartbeat.CopyIntact) && p.Copy.Sole == m.ownMachineID()
	lent := p.votedOnSeq >= asked && (stored || !p.commitsByQuorum())
	return lent || !m.ruleOn(rule.LoanFirst)
}

// ownMachineID returns the id and the mark of this instance's state directory.
func (m *leadership) ownMachineID() announce.Machine {
	return announce.Machine{Node: [4]byte(m.cfg.Node[:4]), Mark: m.disk.Mark}
}

// tickLoans lets a master go on committing while its slaves lag. The master then borrows the votes of the voters
// without a copy of the cache, such as a witness, and returns them when the slaves have caught up. It announces each
// change at once, because callers wait for it.
func (m *Machine) tickLoans() {
	if !m.commitsByQuorum() || !m.state.Reigns() {
		return
	}

	t := &m.term
	switch {
	case !t.lastCommitReport.Lagging:
		t.borrowRequestSeq = 0
	case t.borrowRequestSeq == 0 && m.mustBorrowVotes():
		t.borrowRequestSeq = m.lastSentSeq + 1
	}

	if flag := m.loanFlag(); flag != t.announcedLoanFlag {
		t.announcedLoanFlag = flag
		if flag != 0 && slices.ContainsFunc(m.peers, m.mustUpdateLoan) {
			m.heartbeats.next = m.now
		}
	}
}

// mustBorrowVotes reports whether this master, whose slaves lag, has to borrow the votes of the voters without a copy
// of the cache. It has to if a write is waiting for its commit. It also has to if the votes are still lent to an
// earlier master, which may never return.
func (m *eligibility) mustBorrowVotes() bool {
	// There must be votes to borrow. They will count for this master's own copy, so that copy must have every committed
	// record.
	if m.commitHolders.Lendable == 0 || (!m.hasAllCommitted(m.self()) && m.ruleOn(rule.OwnCopy)) {
		return false
	}
	return m.term.lastCommitReport.Needed || slices.ContainsFunc(m.peers, func(p *peer) bool {
		return m.inTwoWayContact(p) && !p.Copy.Sole.IsZero() && p.Copy.Sole != m.ownMachineID()
	})
}

// mustUpdateLoan reports whether the peer p has to act on this master's latest announcement. If the master borrows
// votes, every peer without a copy of the cache has to store that. If it returns them, every peer that still names a
// borrower has to clear that name.
func (m *Machine) mustUpdateLoan(p *peer) bool {
	if m.term.announcedLoanFlag == heartbeat.CopyBorrow {
		return p.keepsNoCopy()
	}
	return !p.Copy.Sole.IsZero()
}

// loanFlag returns the flag that a master puts into its packets for the voters without a copy of the cache, such as a
// witness. CopyBorrow asks them to let their votes count for the master's copy, CopyReturn ends that loan, and 0 leaves
// it as it is.
//
// A loan must not end while only this master has a committed record. So CopyReturn waits until the master no longer
// counts the lent votes, and a quorum of voters has every committed record.
func (m *eligibility) loanFlag() heartbeat.CopyFlags {
	switch {
	case !m.state.Reigns():
		return 0
	case m.term.borrowRequestSeq > 0:
		return heartbeat.CopyBorrow
	case !m.ruleOn(rule.Return):
		return heartbeat.CopyReturn
	case m.commitHolders.Lent > 0 || m.commitHolders.Forced:
		return 0
	}

	complete := m.sumVotes(func(p *peer) bool { return m.isListedVoter(p) && m.hasAllCommitted(p) })
	if complete < int(m.voters.Quorum) {
		return 0
	}
	return heartbeat.CopyReturn
}

// updateLoan stores which master has borrowed this voter's votes to commit cache records alone. Only the master that
// this instance follows can begin or end that loan, with a flag in its packets.
func (m *Machine) updateLoan(sender *peer) {
	follows := sender.State.Reigns() && m.followed.Instance == sender.Instance
	if !m.commitsByQuorum() || !follows || sender.Epoch < m.disk.Reigned {
		return
	}

	lender := m.copyFlags.Has(heartbeat.CopyNone)
	switch {
	case !sender.commitsByQuorum():
		// A master without a quorum knows no loans, so it would never return the votes.
		m.setLoan(Loan{})
	case sender.Copy.Flags.Has(heartbeat.CopyReturn):
		m.setLoan(Loan{Known: lender})
	case sender.Copy.Flags.Has(heartbeat.CopyBorrow) && lender:
		m.setLoan(Loan{Known: true, To: sender.seat().Machine()})
	}
}

// setLoan records which master has borrowed this voter's votes to commit cache records alone, and requests a save if
// that has changed.
func (m *leadership) setLoan(l Loan) {
	if l != m.disk.Loan {
		m.disk.Loan = l
		m.loanSaveSeq = m.requestSave()
	}
}

// announceStoredLoan sends the master a heartbeat as soon as a changed Loan is on disk. A master that borrows this
// voter's votes may count them only after that, and its writes wait meanwhile.
func (m *Machine) announceStoredLoan() {
	if m.loanSaveSeq == 0 || !m.isStored(m.loanSaveSeq) {
		return
	}
	m.loanSaveSeq = 0
	if master := m.peer(m.followed.Instance); master != nil {
		m.sendTo(heartbeat.KindHeartbeat, master.addr)
	}
}

// copySection returns Packet.Copy for an outgoing packet, which describes this instance's copy of the cache. If this
// instance has let its votes count for a master's copy instead, the result names that master.
func (m *leadership) copySection() heartbeat.Copy {
	if !m.commitsByQuorum() {
		// Without a quorum the section only reports that this instance has crashed and may have lost commits. That
		// lasts until its copy has caught up with a master.
		var c heartbeat.Copy
		crashed := m.copyFlags.Has(heartbeat.CopyRelied) && !m.copyFlags.Has(heartbeat.CopyIntact)
		c.Flags.Set(crashed, heartbeat.CopyRelied)
		return c
	}

	c := heartbeat.Copy{Flags: m.copyFlags | heartbeat.CopyCommits, Sole: m.disk.Loan.To}

	// A voter without a copy has no records to lose. It counts as intact if its stored Loan is up to date.
	if c.Flags.Has(heartbeat.CopyNone) {
		c.Flags &^= heartbeat.CopyIntact
		c.Flags.Set(m.disk.Loan.Known && m.isStored(m.loanSaveSeq), heartbeat.CopyIntact)
	}

	// No record was committed with the votes of a new instance, so it has lost none.
	c.Flags.Set(m.stateDirIsNew, heartbeat.CopyIntact)
	return c
}
