package election

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// borrow lets this master request the votes of c, which stores the loan and answers.
func (m *roleRig) borrow() {
	m.term.borrowRequestSeq = m.lastSentSeq + 1
	m.collectVotes()
	m.lend(m.ownMachineID())
}

// lagWithLender makes this instance a master whose slave b lags while a write waits. The voter c keeps no copy.
func (m *roleRig) lagWithLender() {
	m.useCommits()
	m.lend(heartbeat.Machine{})
	m.lead()
	m.publishHolders()
	m.reportComplete()
	m.term.lastCommitReport.Lagging = true
	m.term.lastCommitReport.Needed = true
}

func TestPeerOfAnOldReleaseKeepsNoCopyIfItIsNoCandidateAndHasNoRecords(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.b.Flags &^= heartbeat.FlagCandidate
		m.b.Log = heartbeat.LogPos{}
	}, func(m *roleRig) bool { return m.b.keepsNoCopy() })

	check("its log is empty", true, nil)
	check("it has records", false, func(m *roleRig) { m.b.Log = m.log })
	check("it runs a later release, which reports a copy", false, (*roleRig).useCommits)
}

func TestLentVotesCountOnceTheLenderHasStoredThisMaster(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.leadWithCommits()
		m.borrow()
	}, func(m *roleRig) bool { return m.hasLentVotes(m.c) })

	check("the lender has answered", true, nil)
	check("the master no longer borrows", false, func(m *roleRig) { m.term.borrowRequestSeq = 0 })
	check("the voter keeps a copy", false, func(m *roleRig) { m.c.Copy.Flags &^= heartbeat.CopyNone })
	check("the lender names another master", false, func(m *roleRig) { m.lend(m.b.seat().Machine()) })
	check("the answer is older than the request", false, func(m *roleRig) { m.c.votedOnSeq-- })
	check("the lender's release cannot store a loan", true, func(m *roleRig) { m.c.Copy = heartbeat.Copy{} })
	check("the answer is missing, and the rule is off", true, func(m *roleRig) {
		m.c.votedOnSeq--
		m.cfg.Off = RuleLoanFirst
	})
}

func (m *roleRig) borrowsAfterTick() bool {
	m.tickLoans()
	return m.term.borrowRequestSeq > 0
}

func TestMasterWithAllRecordsBorrowsVotesForAWaitingWrite(t *testing.T) {
	check := roleCheck(t, (*roleRig).lagWithLender, (*roleRig).borrowsAfterTick)

	check("a write waits", true, nil)
	check("no write waits", false, func(m *roleRig) { m.term.lastCommitReport.Needed = false })
	check("there are no votes to borrow", false, func(m *roleRig) { m.commitHolders.Lendable = 0 })
	check("the term has ended", false, func(m *roleRig) { m.state = heartbeat.StateSlave })
	check("the slave has caught up since", false, func(m *roleRig) {
		m.tickLoans()
		m.reportComplete(m.b)
	})
	check("its own copy may lack records", false, func(m *roleRig) { m.term.lastCommitReport.Complete = nil })
	check("its own copy may lack records, and the rule is off", true, func(m *roleRig) {
		m.term.lastCommitReport.Complete = nil
		m.cfg.Off = RuleOwnCopy
	})
}

func TestMasterWithALaggingSlaveTakesOverTheLoanOfAnEarlierMaster(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.lagWithLender()
		m.term.lastCommitReport.Needed = false
		m.lend(m.b.seat().Machine())
	}, (*roleRig).borrowsAfterTick)

	check("the lender names an earlier master", true, nil)
	check("the lender names this master", false, func(m *roleRig) { m.lend(m.ownMachineID()) })
	check("the lender receives nothing", false, func(m *roleRig) { m.deafen(m.c) })
}

func TestMasterAnnouncesAChangeOfTheLoanAtOnceIfALenderHasToAct(t *testing.T) {
	check := roleCheck(t, (*roleRig).lagWithLender, func(m *roleRig) bool {
		m.tickLoans()
		return m.heartbeats.next == m.now
	})

	check("it begins to borrow", true, nil)
	check("it returns the votes", true, func(m *roleRig) {
		m.lend(m.ownMachineID())
		m.reportComplete(m.b)
	})
	check("nothing is lent", false, func(m *roleRig) { m.reportComplete(m.b) })
	check("it stops borrowing, but cannot return the votes yet", false, func(m *roleRig) {
		m.lend(m.ownMachineID())
		m.term.announcedLoanFlag = heartbeat.CopyBorrow
		m.reportComplete()
	})
}

func TestMasterReturnsVotesOnceAQuorumHasAllCommittedRecords(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.leadWithCommits()
		m.reportComplete(m.b)
	}, (*roleRig).loanFlag)

	check("a slave has all records", heartbeat.CopyReturn, nil)
	check("only the master has them", 0, func(m *roleRig) { m.reportComplete() })
	check("that slave is not the listed machine", 0, func(m *roleRig) { m.b.Mark++ })
	check("the term has ended", 0, func(m *roleRig) { m.state = heartbeat.StateSlave })
	check("only the master has them, and the rule is off", heartbeat.CopyReturn, func(m *roleRig) {
		m.reportComplete()
		m.cfg.Off = RuleReturn
	})
}

func TestVoterWithoutACopyLendsOnlyToTheLatestMasterThatItFollows(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useCommits()
		m.follow()
		m.copyFlags = heartbeat.CopyNone
		m.b.Copy.Flags |= heartbeat.CopyBorrow
	}, func(m *roleRig) Loan {
		m.updateLoan(m.b)
		return m.disk.Loan
	})

	lent := Loan{Known: true, To: heartbeat.Machine{Node: [4]byte{'b'}, Mark: 1}}
	check("its master borrows", lent, nil)
	check("its master requests nothing", Loan{}, func(m *roleRig) { m.b.Copy.Flags &^= heartbeat.CopyBorrow })
	check("the sender is no longer master", Loan{}, func(m *roleRig) { m.b.State = heartbeat.StateStopping })
	check("it follows another master", Loan{}, func(m *roleRig) { m.followed.Instance = m.c.Instance })
	check("it knows of a later term", Loan{}, func(m *roleRig) { m.disk.Reigned = 6 })
	check("it keeps a copy", Loan{}, func(m *roleRig) { m.copyFlags = heartbeat.CopyIntact })
	check("it does not commit by a quorum", Loan{}, func(m *roleRig) { m.cfg.Commits = false })
	check("its master returns the votes", Loan{Known: true}, func(m *roleRig) {
		m.disk.Loan = lent
		m.b.Copy.Flags = heartbeat.CopyCommits | heartbeat.CopyReturn
	})
}

func TestLenderAnswersItsMasterOnlyOnceTheLoanIsStored(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.follow()
		m.setLoan(Loan{Known: true})
	}, func(m *roleRig) string {
		m.announceStoredLoan()
		return m.sentKinds()
	})

	check("the write is under way", "", nil)
	check("the write is done", "heartbeat", func(m *roleRig) { m.disk.storedSeq = m.loanSaveSeq })
}

func TestLenderIsIntactOnlyIfItsLoanIsUpToDate(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useCommits()
		m.copyFlags |= heartbeat.CopyNone
	}, func(m *roleRig) bool { return m.copySection().Flags.Has(heartbeat.CopyIntact) })

	check("the loan may be outdated", false, nil)
	check("the loan is up to date", true, func(m *roleRig) { m.disk.Loan.Known = true })
}

func TestWithoutAQuorumPacketsReportOnlyACrashThatMayHaveLostCommits(t *testing.T) {
	check := roleCheck(t, nil, func(m *roleRig) heartbeat.CopyFlags { return m.copySection().Flags })

	check("no caller has waited for a commit", 0, nil)
	check("a caller has waited before a crash", heartbeat.CopyRelied, func(m *roleRig) {
		m.copyFlags = heartbeat.CopyRelied
	})
	check("the copy is intact", 0, func(m *roleRig) { m.copyFlags = heartbeat.CopyRelied | heartbeat.CopyIntact })
}
