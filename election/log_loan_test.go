package election

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// lagWithLender makes this instance a master whose slave b lags while a write waits. The voter c keeps no copy.
func (r *rig) lagWithLender() {
	r.useCommits()
	r.keepNoCopy(r.c)
	r.leadWithAllVotes()
	r.publishHolders()
	r.reportComplete()
	r.term.lastCommitReport.Lagging = true
	r.term.lastCommitReport.Needed = true
}

// Releases up to 0.1.0 have no flag that says that an instance keeps no copy of the cache. The peer b runs one.
func TestPeerWithoutAQuorumKeepsNoCopyIfItIsNoCandidateAndHasNoRecords(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"its log is empty", true, unchanged},
		{"it has records", false, func(r *rig) { r.b.Log = r.log }},
		{"it runs a later release, which reports a copy", false, (*rig).useCommits},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.b.Flags &^= heartbeat.FlagCandidate
			r.b.Log = heartbeat.LogPos{}
			c.vary(r)

			c.check(t, "keeps no copy", r.b.keepsNoCopy())
		})
	}
}

// To commit without its slave, the master has asked for the votes of c, which keeps no copy of the cache. They count
// once c has answered that request, and names this master as the borrower.
func TestLentVotesCountOnceTheLenderHasStoredThisMaster(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the lender has answered", true, unchanged},
		{"the master no longer borrows", false, func(r *rig) { r.term.borrowRequestSeq = 0 }},
		{"the voter keeps a copy", false, func(r *rig) { r.c.Copy.Flags &^= heartbeat.CopyNone }},
		{"the lender names another master", false, func(r *rig) { r.lendVotes(r.c, r.b.seat().Machine()) }},
		{"the answer is older than the request", false, func(r *rig) { r.c.votedOnSeq-- }},
		{"the lender's release cannot store a loan", true, func(r *rig) { r.c.Copy = heartbeat.Copy{} }},
		{"the answer is missing, and the rule is off", true, func(r *rig) {
			r.c.votedOnSeq--
			r.cfg.Off = rule.LoanFirst
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.leadWithCommits()
			r.borrow()
			c.vary(r)

			c.check(t, "has lent votes", r.hasLentVotes(r.c))
		})
	}
}

func (r *rig) borrowsAfterTick() bool {
	r.tickLoans()
	return r.term.borrowRequestSeq > 0
}

// The slave b lags, so a write cannot be committed. The master borrows the votes of c, which keeps no copy. They will
// count for the master's own copy, so that must be complete.
func TestMasterWithAllRecordsBorrowsVotesForAWaitingWrite(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a write waits", true, unchanged},
		{"no write waits", false, func(r *rig) { r.term.lastCommitReport.Needed = false }},
		{"there are no votes to borrow", false, func(r *rig) { r.commitHolders.Lendable = 0 }},
		{"the term has ended", false, func(r *rig) { r.state = heartbeat.StateSlave }},
		{"the slave has caught up since", false, func(r *rig) {
			r.tickLoans()
			r.reportComplete(r.b)
		}},
		{"its own copy may lack records", false, func(r *rig) { r.term.lastCommitReport.Complete = nil }},
		{"its own copy may lack records, and the rule is off", true, func(r *rig) {
			r.term.lastCommitReport.Complete = nil
			r.cfg.Off = rule.OwnCopy
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.lagWithLender()
			c.vary(r)

			c.check(t, "borrows after tick", r.borrowsAfterTick())
		})
	}
}

// The votes of c, which keeps no copy, are still lent to the earlier master b, which may never return. This master
// borrows them although no write waits.
func TestMasterWithALaggingSlaveTakesOverTheLoanOfAnEarlierMaster(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the lender names an earlier master", true, unchanged},
		{"the lender names this master", false, func(r *rig) { r.lendVotes(r.c, r.ownMachineID()) }},
		{"the lender receives nothing", false, func(r *rig) { r.deafen(r.c) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.lagWithLender()
			r.term.lastCommitReport.Needed = false
			r.lendVotes(r.c, r.b.seat().Machine())
			c.vary(r)

			c.check(t, "borrows after tick", r.borrowsAfterTick())
		})
	}
}

// The slave b lags while a write waits. The voter c keeps no copy, and has to store when the master borrows or returns
// its votes. So the master does not wait for its regular heartbeat.
func TestMasterAnnouncesAChangeOfTheLoanAtOnceIfALenderHasToAct(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it begins to borrow", true, unchanged},
		{"it returns the votes", true, func(r *rig) {
			r.lendVotes(r.c, r.ownMachineID())
			r.reportComplete(r.b)
		}},
		{"nothing is lent", false, func(r *rig) { r.reportComplete(r.b) }},
		{"it stops borrowing, but cannot return the votes yet", false, func(r *rig) {
			r.lendVotes(r.c, r.ownMachineID())
			r.term.announcedLoanFlag = heartbeat.CopyBorrow
			r.reportComplete()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.lagWithLender()
			c.vary(r)

			r.tickLoans()
			c.check(t, "the next heartbeat is due now", r.heartbeats.next == r.now)
		})
	}
}

// The flag CopyReturn ends the loan of a witness's votes. A master must not send it while only its own copy may have a
// committed record.
func TestMasterReturnsVotesOnceAQuorumHasAllCommittedRecords(t *testing.T) {
	for _, c := range []rigCase[heartbeat.CopyFlags]{
		{"a slave has all records", heartbeat.CopyReturn, unchanged},
		{"only the master has them", 0, func(r *rig) { r.reportComplete() }},
		{"that slave is not the listed machine", 0, func(r *rig) { r.b.Mark++ }},
		{"the term has ended", 0, func(r *rig) { r.state = heartbeat.StateSlave }},
		{"only the master has them, and the rule is off", heartbeat.CopyReturn, func(r *rig) {
			r.reportComplete()
			r.cfg.Off = rule.Return
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.leadWithCommits()
			r.reportComplete(r.b)
			c.vary(r)

			c.check(t, "loan flag", r.loanFlag())
		})
	}
}

// This instance keeps no copy of the cache. Its master b asks to borrow its votes, so it stores b as the borrower.
func TestVoterWithoutACopyLendsOnlyToTheLatestMasterThatItFollows(t *testing.T) {
	lent := Loan{Known: true, To: voterSeatNamed("b").Machine()}

	for _, c := range []rigCase[Loan]{
		{"its master borrows", lent, unchanged},
		{"its master requests nothing", Loan{}, func(r *rig) { r.b.Copy.Flags &^= heartbeat.CopyBorrow }},
		{"the sender is no longer master", Loan{}, func(r *rig) { r.b.State = heartbeat.StateStopping }},
		{"it follows another master", Loan{}, func(r *rig) { r.followed.Instance = r.c.Instance }},
		{"it knows of a later term", Loan{}, func(r *rig) { r.disk.Reigned = r.lastTerm + 1 }},
		{"it keeps a copy", Loan{}, func(r *rig) { r.copyFlags = heartbeat.CopyIntact }},
		{"it does not commit by a quorum", Loan{}, func(r *rig) { r.cfg.Commits = false }},
		{"its master returns the votes", Loan{Known: true}, func(r *rig) {
			r.disk.Loan = lent
			r.b.Copy.Flags = heartbeat.CopyCommits | heartbeat.CopyReturn
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useCommits()
			r.follow(r.b)
			r.copyFlags = heartbeat.CopyNone
			r.b.Copy.Flags |= heartbeat.CopyBorrow
			c.vary(r)

			r.updateLoan(r.b)
			c.check(t, "stored loan", r.disk.Loan)
		})
	}
}

// This voter has changed its record of who borrows its votes. Its master may rely on that only once it is on disk.
func TestLenderAnswersItsMasterOnlyOnceTheLoanIsStored(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the write is under way", "", unchanged},
		{"the write is done", "heartbeat", func(r *rig) { r.disk.storedSeq = r.loanSaveSeq }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.follow(r.b)
			r.setLoan(Loan{Known: true})
			c.vary(r)
			r.clearOutput()

			r.announceStoredLoan()
			c.check(t, "sent packets", r.sentKinds())
		})
	}
}

// A voter without a copy has no records to lose. It reports itself as intact if it knows who has borrowed its votes.
func TestLenderIsIntactOnlyIfItsLoanIsUpToDate(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the loan may be outdated", false, unchanged},
		{"the loan is up to date", true, func(r *rig) { r.disk.Loan.Known = true }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useCommits()
			r.copyFlags |= heartbeat.CopyNone
			c.vary(r)

			c.check(t, "is intact", r.copySection().Flags.Has(heartbeat.CopyIntact))
		})
	}
}

// CopyRelied means that a program has waited for a commit. A copy without CopyIntact may have lost records in a crash.
func TestWithoutAQuorumPacketsReportOnlyACrashThatMayHaveLostCommits(t *testing.T) {
	for _, c := range []rigCase[heartbeat.CopyFlags]{
		{"no caller has waited for a commit", 0, unchanged},
		{"a caller has waited before a crash", heartbeat.CopyRelied, func(r *rig) {
			r.copyFlags = heartbeat.CopyRelied
		}},
		{"the copy is intact", 0, func(r *rig) { r.copyFlags = heartbeat.CopyRelied | heartbeat.CopyIntact }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)

			c.check(t, "flags of the copy", r.copySection().Flags)
		})
	}
}
