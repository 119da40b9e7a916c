package election

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// A voter without a copy of the cache, such as a witness, cannot acknowledge records. It can lend its votes to the
// master's copy instead, so that the master can commit while its slave is down. The voter stores which master has
// borrowed them, and names that machine to every later master, which has to copy the log from it before it works.

// Loan is the stored record of a voter without a copy of the cache, which says whether it has lent its votes to a
// master's copy.
type Loan struct {
	// Known is true if To is up to date. It becomes true when a master borrows or returns the votes, and false whenever
	// the voter keeps a copy of the cache.
	Known bool
	// To is the master that has borrowed the votes; zero = none.
	To heartbeat.Machine
}

// keepsNoCopy reports whether the peer keeps no copy of the cache. Releases up to 0.1.0 have no flag for that, but such
// an instance is no candidate and has an empty log.
func (p *peer) keepsNoCopy() bool {
	if p.commitsByQuorum() {
		return p.Copy.Flags.Has(heartbeat.CopyNone)
	}
	return !p.Flags.Has(heartbeat.FlagCandidate) && p.Log == heartbeat.LogPos{}
}

// commitsByQuorum reports whether the peer commits by a quorum of voters, as releases from 0.2.0 on do.
func (p *peer) commitsByQuorum() bool { return p.Copy.Flags.Has(heartbeat.CopyCommits) }

// hasLentVotes reports whether the voter p has stored that this master borrows its votes. A voter of 0.1.0 or earlier
// cannot store a loan, so its votes count as lent once it has answered the request. That is safe, because later masters
// do not trust such a voter to name the borrower.
func (m *eligibility) hasLentVotes(p *peer) bool {
	asked := m.term.borrowRequestSeq
	if asked == 0 || p == &m.selfBuffer || !p.keepsNoCopy() {
		return false
	}
	stored := p.Copy.Flags.Has(heartbeat.CopyIntact) && p.Copy.Sole == m.ownMachineID()
	lent := p.votedOnSeq >= asked && (stored || !p.commitsByQuorum())
	return lent || !m.ruleOn(RuleLoanFirst)
}

// ownMachineID returns the id and the mark of this instance's state directory.
func (m *leadership) ownMachineID() heartbeat.Machine {
	return heartbeat.Machine{Node: [4]byte(m.cfg.Node[:4]), Mark: m.disk.Mark}
}

// tickLoans makes a master borrow the votes of the voters without a copy while it needs them, and return them
// afterwards. It announces each change at once, because callers wait for it.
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
	if m.commitHolders.Lendable == 0 || (!m.hasAllCommitted(m.self()) && m.ruleOn(RuleOwnCopy)) {
		return false
	}
	return m.term.lastCommitReport.Needed || slices.ContainsFunc(m.peers, func(p *peer) bool {
		return m.inTwoWayContact(p) && !p.Copy.Sole.IsZero() && p.Copy.Sole != m.ownMachineID()
	})
}

// mustUpdateLoan reports whether the voter p has to change its stored record of to whom it has lent its votes, now that
// this master borrows or returns them.
func (m *Machine) mustUpdateLoan(p *peer) bool {
	if m.term.announcedLoanFlag == heartbeat.CopyBorrow {
		return p.keepsNoCopy()
	}
	return !p.Copy.Sole.IsZero()
}

// loanFlag returns the flag that a master puts into its packets for the voters without a copy. CopyBorrow requests
// their votes, CopyReturn ends the loan, and 0 leaves it as it is.
//
// A loan must not end while only this master has a committed record. So CopyReturn waits until the master no longer
// counts the lent votes, and a quorum of voters has every committed record.
func (m *eligibility) loanFlag() heartbeat.CopyFlags {
	switch {
	case !m.state.Reigns():
		return 0
	case m.term.borrowRequestSeq > 0:
		return heartbeat.CopyBorrow
	case !m.ruleOn(RuleReturn):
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

// updateLoan updates the stored Loan if the followed master borrows or returns this voter's votes.
func (m *Machine) updateLoan(sender *peer) {
	follows := sender.State.Reigns() && m.followed.Instance == sender.Instance
	if !m.commitsByQuorum() || !follows || sender.Epoch < m.disk.Reigned {
		return
	}

	lender := m.copyFlags.Has(heartbeat.CopyNone)
	switch {
	case !sender.commitsByQuorum():
		// A master of 0.1.0 or earlier knows no loans, so it would never return the votes.
		m.setLoan(Loan{})
	case sender.Copy.Flags.Has(heartbeat.CopyReturn):
		m.setLoan(Loan{Known: lender})
	case sender.Copy.Flags.Has(heartbeat.CopyBorrow) && lender:
		m.setLoan(Loan{Known: true, To: sender.seat().Machine()})
	}
}

// setLoan stores to which master this voter has lent its votes, if that has changed.
func (m *leadership) setLoan(l Loan) {
	if l != m.disk.Loan {
		m.disk.Loan = l
		m.loanSaveSeq = m.requestSave()
	}
}

// announceStoredLoan sends the master a heartbeat as soon as a changed Loan is on disk, because the master's writes
// wait for the lent votes.
func (m *Machine) announceStoredLoan() {
	if m.loanSaveSeq == 0 || !m.isStored(m.loanSaveSeq) {
		return
	}
	m.loanSaveSeq = 0
	if master := m.peer(m.followed.Instance); master != nil {
		m.sendTo(heartbeat.KindHeartbeat, master.addr)
	}
}

// copySection returns the section of an outgoing packet that describes this instance's copy of the cache, and names
// the master that has borrowed its votes.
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
	if c.Flags.Has(heartbeat.CopyNone) {
		c.Flags &^= heartbeat.CopyIntact
		c.Flags.Set(m.disk.Loan.Known && m.isStored(m.loanSaveSeq), heartbeat.CopyIntact)
	}
	c.Flags.Set(m.stateDirIsNew, heartbeat.CopyIntact)
	return c
}
