package election

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// A voter without a copy of the cache, such as a witness, cannot acknowledge records. It can lend its votes to the
// master's copy instead, so that the master can commit while its slave is down. The voter stores which master has
// borrowed them, and tells every later master, which then has to copy the log from that machine before it works.

// Loan is the stored record of a voter without a copy of the cache, which says whether it has lent its votes to a
// master's copy.
type Loan struct {
	// Known is true if To is reliable: since the voter last kept a copy, a master has told it to lend its votes or to
	// take them back.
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
// cannot store that. Its votes count as lent all the same, and no later master relies on it to name the borrower.
func (m *eligibility) hasLentVotes(p *peer) bool {
	asked := m.term.borrowSeq
	if asked == 0 || p == &m.me || !p.keepsNoCopy() {
		return false
	}
	stored := p.Copy.Flags.Has(heartbeat.CopyIntact) && p.Copy.Sole == m.ownMachine()
	return p.voteSeq >= asked && (stored || !p.commitsByQuorum()) || !m.on(RuleLoanFirst)
}

// ownMachine returns the id and the mark of this instance's state directory.
func (m *leadership) ownMachine() heartbeat.Machine {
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
	case !t.committed.Lagging:
		t.borrowSeq = 0
	case t.borrowSeq == 0 && m.mustBorrow():
		t.borrowSeq = m.seq + 1
	}
	if flag := m.loanFlag(); flag != t.announcedLoanFlag {
		t.announcedLoanFlag = flag
		if flag != 0 && slices.ContainsFunc(m.peers, m.mustStoreLoanFlag) {
			m.beat.next = m.now
		}
	}
}

// mustBorrow reports whether this master, whose slaves lag, has to borrow the votes of the voters without a copy. It
// has to when a write waits. It also takes over votes that an earlier master has borrowed, because that machine may
// never return.
func (m *eligibility) mustBorrow() bool {
	if m.holders.Lendable == 0 || !m.hasAllCommitted(m.self()) && m.on(RuleOwnCopy) {
		return false
	}
	return m.term.committed.Needed || slices.ContainsFunc(m.peers, func(p *peer) bool {
		return m.isConfirmed(p) && !p.Copy.Sole.IsZero() && p.Copy.Sole != m.ownMachine()
	})
}

// mustStoreLoanFlag reports whether the voter p has to update its stored Loan, now that this master borrows or returns
// votes.
func (m *Machine) mustStoreLoanFlag(p *peer) bool {
	if m.term.announcedLoanFlag == heartbeat.CopyBorrow {
		return p.keepsNoCopy()
	}
	return !p.Copy.Sole.IsZero()
}

// loanFlag returns the flag that a master puts into its packets for the voters without a copy. CopyBorrow requests
// their votes, CopyReturn ends the loan, and 0 leaves it as it is.
//
// A loan must not end while this master is the only one with a committed record. So the result is 0 until the master
// has stopped counting the lent votes, and voters with a quorum have every record that was committed with them.
func (m *eligibility) loanFlag() heartbeat.CopyFlags {
	switch {
	case !m.state.Reigns():
		return 0
	case m.term.borrowSeq > 0:
		return heartbeat.CopyBorrow
	case !m.on(RuleReturn):
		return heartbeat.CopyReturn
	case m.holders.Lent > 0 || m.holders.Forced:
		return 0
	}
	complete := m.sumVotes(func(p *peer) bool { return m.isListed(p) && m.hasAllCommitted(p) })
	if complete < int(m.voters.Quorum) {
		return 0
	}
	return heartbeat.CopyReturn
}

// noteLoan updates the stored Loan if the followed master borrows or returns this voter's votes.
func (m *Machine) noteLoan(sender *peer) {
	follows := sender.State.Reigns() && m.follow.Instance == sender.Instance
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

func (m *leadership) setLoan(l Loan) {
	if l != m.disk.Loan {
		m.disk.Loan = l
		m.loanSeq = m.requestSave()
	}
}

// announceStoredLoan sends the master a heartbeat as soon as a changed Loan is on disk, because its writes wait for
// that.
func (m *Machine) announceStoredLoan() {
	if m.loanSeq == 0 || !m.isStored(m.loanSeq) {
		return
	}
	m.loanSeq = 0
	if master := m.peer(m.follow.Instance); master != nil {
		m.sendTo(heartbeat.KindHeartbeat, master.addr)
	}
}

// publishedCopy returns the section of an outgoing packet that describes this instance's copy of the cache, and names
// the master that has borrowed its votes.
func (m *leadership) publishedCopy() heartbeat.Copy {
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
		c.Flags.Set(m.disk.Loan.Known && m.isStored(m.loanSeq), heartbeat.CopyIntact)
	}
	c.Flags.Set(m.isNewDirectory, heartbeat.CopyIntact)
	return c
}
