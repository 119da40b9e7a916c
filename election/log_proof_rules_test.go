package election

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// useDurableCommits is like useCommits, but this instance commits to disk.
func (m *roleRig) useDurableCommits() {
	m.useCommits()
	m.copyFlags |= heartbeat.CopyDurable
}

// crash makes the peers report that they may have lost records.
func (m *roleRig) crash(peers ...*peer) {
	for _, p := range peers {
		p.Copy.Flags &^= heartbeat.CopyIntact
	}
}

// clone gives the peers new marks, as on copies of the state directories of voters.
func (m *roleRig) clone(peers ...*peer) {
	for _, p := range peers {
		p.Mark++
		p.Seniority.Served = true
	}
}

func TestLogIsProvedCompleteByAMajorityOfIntactCopies(t *testing.T) {
	check := roleCheck(t, (*roleRig).useDurableCommits, (*roleRig).expectedCompleteness)

	check("all copies are intact", logProvedComplete, nil)
	check("both peers have crashed", logUnprovable, func(m *roleRig) { m.crash(m.b, m.c) })
	check("both peers have crashed, and the rule is off", logProvedComplete, func(m *roleRig) {
		m.crash(m.b, m.c)
		m.cfg.Off = RuleIntact
	})
	check("the last master may run an old release", logUnprovable, func(m *roleRig) { m.b.Copy.Flags = 0 })
}

func TestWithoutAQuorumOnlyTheEndOfATermProvesALogComplete(t *testing.T) {
	check := roleCheck(t, nil, (*roleRig).expectedCompleteness)

	check("the master has resigned", logProvedComplete, func(m *roleRig) { m.seeResignation(m.c.Instance, 10) })
	check("no peer is known", logUnprovable, func(m *roleRig) { m.peers = nil })
}

func TestAbsentVoterIsAwaitedOnlyIfItCanCompleteTheProof(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useDurableCommits()
		m.crash(m.b)
		m.mute(m.c)
	}, (*roleRig).expectedCompleteness)

	check("it may have records on its disk", logMayLackCommits, nil)
	check("it keeps no copy", logUnprovable, func(m *roleRig) { m.lend(heartbeat.Machine{}) })
	check("a candidate runs an old release", logUnprovable, func(m *roleRig) { m.join("d") })
	check("a voter runs an old release", logUnprovable, func(m *roleRig) {
		m.b.Copy.Flags = 0
		m.b.Flags &^= heartbeat.FlagCandidate
	})
}

func TestCloneDoesNotReplaceAVoterWhileAListedMajorityIsPresent(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useDurableCommits()
		m.crash(m.b, m.c)
	}, (*roleRig).expectedCompleteness)

	check("one voter may be a clone", logMayLackCommits, func(m *roleRig) { m.clone(m.b) })
	check("most voters may be clones", logUnprovable, func(m *roleRig) { m.clone(m.b, m.c) })
	check("one voter was reinstalled", logUnprovable, func(m *roleRig) { m.b.Mark++ })
	check("the voter still has its listed directory", logUnprovable, func(m *roleRig) { m.b.Seniority.Served = true })
}

func TestLenderProvesALogOnlyTogetherWithItsBorrower(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useCommits()
		m.lend(m.b.seat().Machine())
		m.copyFlags = 0 // The proof needs both peers, because the local copy may have lost records.
	}, (*roleRig).expectedCompleteness)

	check("both are intact", logProvedComplete, nil)
	check("the lender may have forgotten a loan", logUnprovable, func(m *roleRig) { m.crash(m.c) })
	check("the borrower has dropped its copy", logUnprovable, func(m *roleRig) { m.b.Copy.Flags |= heartbeat.CopyNone })
	check("the borrower is away", logMayLackCommits, func(m *roleRig) { m.mute(m.b) })
	check("the borrower is away, and the rule is off", logProvedComplete, func(m *roleRig) {
		m.mute(m.b)
		m.copyFlags = heartbeat.CopyIntact
		m.cfg.Off = RuleLoan
	})
}

func TestBorrowerIsMissingUnlessItsMachineIsReachable(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useCommits()
		m.lend(m.b.seat().Machine())
	}, func(m *roleRig) bool { return m.missingBorrower(m.canCopyLogOf) != nil })

	check("the borrower is away", true, func(m *roleRig) { m.mute(m.b) })
	check("the lender that names it is away too", false, func(m *roleRig) { m.mute(m.b, m.c) })
	check("it is away, and the rule is off", false, func(m *roleRig) {
		m.mute(m.b)
		m.cfg.Off = RuleLoan
	})
	check("it is present, but no longer listed", false, func(m *roleRig) {
		m.b.Seniority.Served = true
		m.voters.Seats[1].Mark = heartbeat.Vacant
	})
	check("only its clone is present", true, func(m *roleRig) { m.clone(m.b) })
	check("its clone is present, and no listed majority is", false, func(m *roleRig) {
		m.clone(m.b)
		m.disk.Mark++
	})
}

func TestLoanIsOpenOnlyIfAPresentListedVoterNamesABorrower(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useCommits()
		m.lend(m.b.seat().Machine())
	}, (*roleRig).hasOpenLoan)

	check("the lender names a borrower", true, nil)
	check("the lender names none", false, func(m *roleRig) { m.lend(heartbeat.Machine{}) })
	check("the lender is silent", false, func(m *roleRig) { m.mute(m.c) })
	check("the lender is not the listed machine", false, func(m *roleRig) { m.c.Mark++ })
}

func TestEarlierProcessOfAVoterDoesNotCountAsHeard(t *testing.T) {
	check := roleCheck(t, (*roleRig).useQuorum, func(m *roleRig) bool { return m.isHeardVoter(m.b) })

	check("it is the latest process", true, nil)
	check("the voter has restarted", false, func(m *roleRig) { m.restart(m.b) })
}

func TestCandidateOfAnOldReleaseMayHaveBeenTheLastMaster(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useCommits()
		m.follow()
		m.c.Copy.Flags = 0
	}, (*roleRig).lastMasterMayBeOldRelease)

	check("it is running", true, nil)
	check("it fell silent before the master", true, func(m *roleRig) { m.mute(m.c) })
	check("it left as late as the master", true, func(m *roleRig) { m.c.left = true })
	check("it left before the master's last heartbeat", false, func(m *roleRig) {
		m.mute(m.c)
		m.c.left = true
	})
	check("it is no candidate", false, func(m *roleRig) { m.c.Flags &^= heartbeat.FlagCandidate })
	check("it was upgraded", false, func(m *roleRig) { m.restart(m.c).Copy.Flags = heartbeat.CopyCommits })
	check("it was upgraded after its term", true, func(m *roleRig) {
		m.followed.Instance = m.c.Instance
		m.restart(m.c).Copy.Flags = heartbeat.CopyCommits
	})
	check("it has appeared after this instance won", false, (*roleRig).win)
}

func TestLogOfAPeerThatRefusesConnectionsCountsOnlyIfItHasNothingNew(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.b.refusesConnections = true
		m.b.Log = rigRecord(11)
	}, func(m *roleRig) bool { return m.canCopyLogOf(m.b) })

	check("it has more records", false, nil)
	check("it has no more records", true, func(m *roleRig) { m.b.Log = m.log })
	check("it accepts connections", true, func(m *roleRig) { m.b.refusesConnections = false })
}

func TestLogCountsAsCopiedUpToTheLatestEndThatItsPeerHasReported(t *testing.T) {
	check := roleCheck(t, (*roleRig).win, func(m *roleRig) bool { return m.hasCopiedLogOf(m.b) })

	check("the peer has no more records", true, nil)
	check("the peer has more records", false, func(m *roleRig) { m.b.Log = rigRecord(11) })
	check("the peer has reported more records before", false, func(m *roleRig) { m.b.longerLogEnd = rigRecord(11) })
	check("the report is older than the term", false, func(m *roleRig) { m.b.ackedPacketSentAt-- })
	check("the peer is the database, and has voted", true, func(m *roleRig) {
		m.b.addr = netip.AddrPort{}
		m.b.ackedPacketSentAt--
	})
}

func TestWinnerWaitsForTheVotersToReportTheirLogs(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useCommits()
		m.win()
		m.b.ackedPacketSentAt--
		m.c.ackedPacketSentAt--
	}, func(m *roleRig) bool { return !m.mayStartWork() })

	check("none has reported", true, nil)
	check("one has reported", false, func(m *roleRig) { m.hear(m.b) })
	check("its log is known to be complete", false, func(m *roleRig) { m.term.logKnownComplete = true })
	check("an operator forces it", false, func(m *roleRig) { m.promote(true) })
	check("its cache does not commit", false, func(m *roleRig) { m.cfg.Commits = false })
	check("the rule is off", false, func(m *roleRig) { m.cfg.Off = RuleProof })
}

func TestWinnerWorksWithoutAProofOnlyIfNoneIsExpectedOrRequired(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useCommits()
		m.win()
		m.crash(m.b)
		m.mute(m.c)
	}, (*roleRig).mayStartWork)

	check("the absent copy was only in memory", true, nil)
	check("an operator must decide for a synchronous cache", false, func(m *roleRig) {
		m.cfg.PromoteWait = -1
		m.syncReplication = true
	})
	check("the cache is asynchronous, so no operator decides", true, func(m *roleRig) { m.cfg.PromoteWait = -1 })
	check("the absent voter keeps no copy", true, func(m *roleRig) { m.lend(heartbeat.Machine{}) })
	check("the absent voter keeps no copy, and commits are durable", false, func(m *roleRig) {
		m.lend(heartbeat.Machine{})
		m.copyFlags |= heartbeat.CopyDurable
	})
	check("commits are durable, but a voter runs an old release", true, func(m *roleRig) {
		m.b.Copy.Flags = 0
		m.copyFlags |= heartbeat.CopyDurable
	})
}

func TestRecordsBeyondAProvedLogAreALossOnlyWithAsynchronousWrites(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useCommits()
		m.win()
		m.c.longerLogEnd = rigRecord(12)
		m.mute(m.c)
	}, func(m *roleRig) string {
		m.tryStartWork()
		return m.eventTypes()
	})

	check("every write has waited for its commit", "state promoted", nil)
	check("some writes have not", "state cache.lost promoted", func(m *roleRig) { m.hasAsyncWrites = true })
}

func TestWinnerYieldsOnceToEachReachableLongerLog(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.syncReplication = true
		m.b.Log = rigRecord(11)
	}, (*roleRig).yieldsToLongerLog)

	check("a peer has more records", true, nil)
	check("no peer has more records", false, func(m *roleRig) { m.b.Log = m.log })
	check("it has yielded to that log before", false, func(m *roleRig) { m.yieldsToLongerLog() })
	check("the peer receives nothing", false, func(m *roleRig) { m.deafen(m.b) })
}

func TestOperatorLearnsWhetherTheBorrowerIsAwayOrMayHaveBeenCloned(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useCommits()
		m.lend(m.b.seat().Machine())
		m.clone(m.b)
	}, func(m *roleRig) string {
		beginning, _, _ := strings.Cut(m.missingRecordsText(), ",")
		return beginning
	})

	check("a possible clone is reachable", "b has the state of a machine that went on alone", nil)
	check("the clone is away", "b went on alone", func(m *roleRig) { m.mute(m.b) })
	check("the clone's latest process is unreachable", "b went on alone", func(m *roleRig) { m.deafen(m.restart(m.b)) })
	check("the borrower itself is reachable", "", func(m *roleRig) { m.b.Mark = m.c.Copy.Sole.Mark })
}

func TestAgreedListWithoutThisDirectoryShowsThatTheClusterIsOlder(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useQuorum()
		m.emptyLogs()
		m.b.Voters = m.voters
	}, func(m *roleRig) bool { return m.showsClusterHistory(&m.b.Packet) })

	check("the list has this directory", false, nil)
	check("the list has another directory of this name", true, func(m *roleRig) { m.disk.Mark++ })
	check("no list is agreed", false, func(m *roleRig) { m.b.Voters = heartbeat.Voters{} })
}

// joinRestoredCluster makes this instance an empty member of a cluster that knows of a term, but has no agreed voters.
// Its peers have records.
func (m *roleRig) joinRestoredCluster() {
	m.useQuorum()
	m.voters.Epoch = 0
	m.cfg.Founding = FoundWithAll
	m.cfg.Kept = true
	m.founders = &Founders{}
	m.log = heartbeat.LogPos{}
}

func TestEmptyInstanceWaitsForAPeerThatMayHaveRestoredABackup(t *testing.T) {
	check := roleCheck(t, (*roleRig).joinRestoredCluster, (*roleRig).awaitsRestoredCache)

	check("a peer has records", true, nil)
	check("all founders are present and empty", false, (*roleRig).emptyLogs)
	check("a founder is away", true, func(m *roleRig) {
		m.emptyLogs()
		m.mute(m.c)
	})
	check("a founder is away, but the records are here", false, func(m *roleRig) {
		m.log = rigRecord(10)
		m.mute(m.c)
	})
	check("votes alone found the cluster", false, func(m *roleRig) { m.cfg.Founding = FoundByVotes })
	check("the cache is not kept on disk", false, func(m *roleRig) { m.cfg.Kept = false })
	check("no term is known", false, func(m *roleRig) { m.disk.Reigned = 0 })
	check("the voters are agreed", false, func(m *roleRig) { m.voters.Epoch = 5 })
	check("the rule is off", false, func(m *roleRig) { m.cfg.Off = RuleFounding })
}
