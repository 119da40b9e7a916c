package election

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// useDurableCommits is like useCommits, but this instance commits to disk.
func (r *rig) useDurableCommits() {
	r.useCommits()
	r.copyFlags |= heartbeat.CopyDurable
}

// crash makes the peers report that they may have lost records.
func (r *rig) crash(peers ...*peer) {
	for _, p := range peers {
		p.Copy.Flags &^= heartbeat.CopyIntact
	}
}

// clone gives the peers new marks, as on copies of the state directories of voters.
func (r *rig) clone(peers ...*peer) {
	for _, p := range peers {
		p.Mark++
		p.Seniority.Served = true
	}
}

// Each committed record is on a majority, so the logs of a majority that has lost nothing contain all of them. A crash
// may lose records, and an old release commits without a majority.
func TestLogIsProvedCompleteByAMajorityOfIntactCopies(t *testing.T) {
	for _, c := range []rigCase[logCompleteness]{
		{"all copies are intact", logProvedComplete, unchanged},
		{"both peers have crashed", logUnprovable, func(r *rig) { r.crash(r.b, r.c) }},
		{"both peers have crashed, and the rule is off", logProvedComplete, func(r *rig) {
			r.crash(r.b, r.c)
			r.cfg.Off = rule.Intact
		}},
		{"the last master may lack a quorum", logUnprovable, func(r *rig) { r.dropQuorumCommits(r.b) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useDurableCommits()
			c.vary(r)

			c.check(t, "expected completeness", r.expectedCompleteness())
		})
	}
}

func TestWithoutAQuorumOnlyTheEndOfATermProvesALogComplete(t *testing.T) {
	for _, c := range []rigCase[logCompleteness]{
		{"the master has resigned", logProvedComplete, func(r *rig) {
			r.seeResignationFor(r.c.Instance, rigRecord(10))
		}},
		{"no peer is known", logUnprovable, func(r *rig) { r.peers = nil }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)

			c.check(t, "expected completeness", r.expectedCompleteness())
		})
	}
}

// The voter b may have lost records in a crash, so only the absent voter c could prove that this log has all commits.
// The result logMayLackCommits means that c is worth waiting for, and logUnprovable that it is not.
func TestAbsentVoterIsAwaitedOnlyIfItCanCompleteTheProof(t *testing.T) {
	for _, c := range []rigCase[logCompleteness]{
		{"it may have records on its disk", logMayLackCommits, unchanged},
		{"it keeps no copy", logUnprovable, func(r *rig) { r.keepNoCopy(r.c) }},
		{"a candidate has no quorum", logUnprovable, func(r *rig) { r.dropQuorumCommits(r.add("d")) }},
		{"a voter has no quorum", logUnprovable, func(r *rig) {
			r.dropQuorumCommits(r.b)
			r.b.Flags &^= heartbeat.FlagCandidate
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useDurableCommits()
			r.crash(r.b)
			r.silence(r.c)
			c.vary(r)

			c.check(t, "expected completeness", r.expectedCompleteness())
		})
	}
}

// Both peers have crashed, so this log cannot be proved complete. If one of them may be a clone, its original may have
// later records, and is worth waiting for (logMayLackCommits). logUnprovable means that waiting would not help.
func TestCloneDoesNotReplaceAVoterWhileAListedMajorityIsPresent(t *testing.T) {
	for _, c := range []rigCase[logCompleteness]{
		{"one voter may be a clone", logMayLackCommits, func(r *rig) { r.clone(r.b) }},
		{"most voters may be clones", logUnprovable, func(r *rig) { r.clone(r.b, r.c) }},
		{"one voter was reinstalled", logUnprovable, func(r *rig) { r.b.Mark++ }},
		{"the voter still has its listed directory", logUnprovable, func(r *rig) { r.b.Seniority.Served = true }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useDurableCommits()
			r.crash(r.b, r.c)
			c.vary(r)

			c.check(t, "expected completeness", r.expectedCompleteness())
		})
	}
}

// The voter c keeps no copy, and has lent its votes to b, which may have committed records alone. So c helps to prove
// this log complete only if b is intact and reachable too.
func TestLenderProvesALogOnlyTogetherWithItsBorrower(t *testing.T) {
	for _, c := range []rigCase[logCompleteness]{
		{"both are intact", logProvedComplete, unchanged},
		{"the lender may have forgotten a loan", logUnprovable, func(r *rig) { r.crash(r.c) }},
		{"the borrower has dropped its copy", logUnprovable, func(r *rig) { r.b.Copy.Flags |= heartbeat.CopyNone }},
		{"the borrower is away", logMayLackCommits, func(r *rig) { r.silence(r.b) }},
		{"the borrower is away, and the rule is off", logProvedComplete, func(r *rig) {
			r.silence(r.b)
			r.copyFlags = heartbeat.CopyIntact
			r.cfg.Off = rule.Loan
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useCommits()
			r.lendVotes(r.c, r.b.seat().Machine())
			r.copyFlags = 0 // The proof needs both peers, because the local copy may have lost records.
			c.vary(r)

			c.check(t, "expected completeness", r.expectedCompleteness())
		})
	}
}

// The voter c has lent its votes to b, which may have committed records alone. A clone of b stands in for it only if no
// majority of the listed voters is present.
func TestBorrowerIsMissingUnlessItsMachineIsReachable(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the borrower is away", true, func(r *rig) { r.silence(r.b) }},
		{"the lender that names it is away too", false, func(r *rig) { r.silence(r.b, r.c) }},
		{"it is away, and the rule is off", false, func(r *rig) {
			r.silence(r.b)
			r.cfg.Off = rule.Loan
		}},
		{"it is present, but no longer listed", false, func(r *rig) {
			r.b.Seniority.Served = true
			r.voters.Seats[1].Mark = announce.Vacant
		}},
		{"only its clone is present", true, func(r *rig) { r.clone(r.b) }},
		{"its clone is present, and no listed majority is", false, func(r *rig) {
			r.clone(r.b)
			r.disk.Mark++
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useCommits()
			r.lendVotes(r.c, r.b.seat().Machine())
			c.vary(r)

			c.check(t, "the borrower is missing", r.missingBorrower(r.canCopyLogOf) != nil)
		})
	}
}

// The voter c keeps no copy, and has lent its votes to b. Its packets name the borrower in Copy.Sole.
func TestLoanIsOpenOnlyIfAPresentListedVoterNamesABorrower(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the lender names a borrower", true, unchanged},
		{"the lender names none", false, func(r *rig) { r.c.Copy.Sole = announce.Machine{} }},
		{"the lender is silent", false, func(r *rig) { r.silence(r.c) }},
		{"the lender is not the listed machine", false, func(r *rig) { r.c.Mark++ }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useCommits()
			r.lendVotes(r.c, r.b.seat().Machine())
			c.vary(r)

			c.check(t, "has open loan", r.hasOpenLoan())
		})
	}
}

func TestEarlierProcessOfAVoterDoesNotCountAsHeard(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it is the latest process", true, unchanged},
		{"the voter has restarted", false, func(r *rig) { r.restart(r.b) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			c.vary(r)

			c.check(t, "counts as heard", r.isHeardVoter(r.b))
		})
	}
}

// This slave follows b. The peer c runs a release that commits without a quorum, so no log can be proved complete if c
// may have been master last.
func TestCandidateWithoutAQuorumMayHaveBeenTheLastMaster(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it is running", true, unchanged},
		{"it fell silent before the master", true, func(r *rig) { r.silence(r.c) }},
		{"it left as late as the master", true, func(r *rig) { r.c.left = true }},
		{"it left before the master's last heartbeat", false, func(r *rig) {
			r.silence(r.c)
			r.c.left = true
		}},
		{"it is no candidate", false, func(r *rig) { r.c.Flags &^= heartbeat.FlagCandidate }},
		{"it was upgraded", false, func(r *rig) { r.restart(r.c).Copy.Flags = heartbeat.CopyCommits }},
		{"it was upgraded after its term", true, func(r *rig) {
			r.followed.Instance = r.c.Instance
			r.restart(r.c).Copy.Flags = heartbeat.CopyCommits
		}},
		{"it has appeared after this instance won", false, (*rig).winWithAllVotes},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useCommits()
			r.follow(r.b)
			r.dropQuorumCommits(r.c)
			c.vary(r)

			c.check(t, "last master may lack a quorum", r.lastMasterMayLackQuorum())
		})
	}
}

func TestLogOfAPeerThatRefusesConnectionsCountsOnlyIfItHasNothingNew(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it has more records", false, unchanged},
		{"it has no more records", true, func(r *rig) { r.b.Log = r.log }},
		{"it accepts connections", true, func(r *rig) { r.b.refusesConnections = false }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // All logs end at record 10.
			r.b.refusesConnections = true
			r.b.Log = rigRecord(11)
			c.vary(r)

			c.check(t, "can copy the log of b", r.canCopyLogOf(r.b))
		})
	}
}

// This instance has just won. Only a report that b has sent since then counts, because the previous master could add
// records until the election.
func TestLogCountsAsCopiedUpToTheLatestEndThatItsPeerHasReported(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the peer has no more records", true, unchanged},
		{"the peer has more records", false, func(r *rig) { r.b.Log = rigRecord(11) }},
		{"the peer has reported more records before", false, func(r *rig) { r.b.longerLogEnd = rigRecord(11) }},
		{"the report is older than the term", false, func(r *rig) { r.b.ackedPacketSentAt-- }},
		{"the peer is the database, and has voted", true, func(r *rig) {
			r.b.addr = netip.AddrPort{}
			r.b.ackedPacketSentAt--
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // All logs end at record 10.
			r.winWithAllVotes()
			c.vary(r)

			c.check(t, "has copied the log of b", r.hasCopiedLogOf(r.b))
		})
	}
}

// This instance has just won, and neither peer has acknowledged a packet since. It needs a fresh report from one of
// them to prove that it has all commits.
func TestWinnerWaitsForTheVotersToReportTheirLogs(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"none has reported", true, unchanged},
		{"one has reported", false, func(r *rig) { r.renewContact(r.b) }},
		{"its log is known to be complete", false, func(r *rig) { r.term.logKnownComplete = true }},
		{"an operator forces it", false, func(r *rig) { r.promote(withForce) }},
		{"its cache does not commit", false, func(r *rig) { r.cfg.Commits = false }},
		{"the rule is off", false, func(r *rig) { r.cfg.Off = rule.Proof }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useCommits()
			r.winWithAllVotes()
			r.b.ackedPacketSentAt--
			r.c.ackedPacketSentAt--
			c.vary(r)

			c.check(t, "waits", !r.mayStartWork())
		})
	}
}

// A forced winner collects no reports, so only its own copy can prove its log complete. The subcommand dev forces
// its only instance at each start.
func TestForcedWinnerKnowsItsLogCompleteIfItsOwnVotesAreAQuorum(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"its copy is intact", true, unchanged},
		{"its copy may have lost records", false, func(r *rig) { r.copyFlags &^= heartbeat.CopyIntact }},
		{"the quorum needs another voter", false, func(r *rig) { r.voters.Quorum = 2 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useCommits()
			r.winWithAllVotes()
			r.promote(withForce)
			r.voters.Quorum = 1
			c.vary(r)

			c.check(t, "works with a complete log", r.mayStartWork() && r.term.logKnownComplete)
		})
	}
}

// The winner cannot prove that it has all commits, because b has crashed and c is absent. It works all the same, unless
// c may yet complete the proof or the settings demand an operator.
func TestWinnerWorksWithoutAProofOnlyIfNoneIsExpectedOrRequired(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the absent copy was only in memory", true, unchanged},
		{"an operator must decide for a synchronous cache", false, func(r *rig) {
			r.cfg.PromoteWait = waitForOperator
			r.syncReplication = true
		}},
		{"the cache is asynchronous, so no operator decides", true, func(r *rig) {
			r.cfg.PromoteWait = waitForOperator
		}},
		{"the absent voter keeps no copy", true, func(r *rig) { r.keepNoCopy(r.c) }},
		{"the absent voter keeps no copy, and commits are durable", false, func(r *rig) {
			r.keepNoCopy(r.c)
			r.copyFlags |= heartbeat.CopyDurable
		}},
		{"commits are durable, but a voter has no quorum", true, func(r *rig) {
			r.dropQuorumCommits(r.b)
			r.copyFlags |= heartbeat.CopyDurable
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useCommits()
			r.winWithAllVotes()
			r.crash(r.b)
			r.silence(r.c)
			c.vary(r)

			c.check(t, "may start work", r.mayStartWork())
		})
	}
}

// The silent peer c had two more records than the winner, whose log is proved to have all commits. Those were never
// committed, so cache.lost is reported only if some writes did not wait for their commit.
func TestRecordsBeyondAProvedLogAreALossOnlyWithAsynchronousWrites(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"every write has waited for its commit", "state promoted", unchanged},
		{"some writes have not", "state cache.lost promoted", func(r *rig) { r.hasAsyncWrites = true }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // All logs end at record 10.
			r.useCommits()
			r.winWithAllVotes()
			r.c.longerLogEnd = rigRecord(12)
			r.silence(r.c)
			c.vary(r)
			r.clearOutput()

			r.tryStartWork()
			c.check(t, "events", r.eventTypes())
		})
	}
}

// The winner could not copy the longer log of b, and steps down for it. It does so only once, because b may be unable
// to become master.
func TestWinnerYieldsOnceToEachReachableLongerLog(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a peer has more records", true, unchanged},
		{"no peer has more records", false, func(r *rig) { r.b.Log = r.log }},
		{"it has yielded to that log before", false, func(r *rig) { r.yieldsToLongerLog() }},
		{"the peer receives nothing", false, func(r *rig) { r.deafen(r.b) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // All logs end at record 10.
			r.syncReplication = true
			r.b.Log = rigRecord(11)
			c.vary(r)

			c.check(t, "yields to longer log", r.yieldsToLongerLog())
		})
	}
}

// The peer b has committed alone with the votes of c, and now runs with another mark, as a clone would. The text
// explains why this slave does not take over.
func TestOperatorLearnsWhetherTheBorrowerIsAwayOrMayHaveBeenCloned(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"a possible clone is reachable", "b has the state of a machine that went on alone", unchanged},
		{"the clone is away", "b went on alone", func(r *rig) { r.silence(r.b) }},
		{"the clone's latest process is unreachable", "b went on alone", func(r *rig) { r.deafen(r.restart(r.b)) }},
		{"the borrower itself is reachable", "", func(r *rig) { r.b.Mark = r.c.Copy.Sole.Mark }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useCommits()
			r.lendVotes(r.c, r.b.seat().Machine())
			r.clone(r.b)
			c.vary(r)

			beginning, _, _ := strings.Cut(r.explainMissingRecords().cause, ",")
			c.check(t, "beginning of the explanation", beginning)
		})
	}
}

// All logs are empty. A peer's list of voters still shows that the cluster is older than this instance's state
// directory, if the list lacks that directory's mark.
func TestAgreedListWithoutThisDirectoryShowsThatTheClusterIsOlder(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the list has this directory", false, unchanged},
		{"the list has another directory of this name", true, func(r *rig) { r.disk.Mark++ }},
		{"no list is agreed", false, func(r *rig) { r.b.Voters = announce.Voters{} }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			r.emptyLogs()
			r.b.Voters = r.voters
			c.vary(r)

			c.check(t, "shows cluster history", r.showsClusterHistory(&r.b.Packet))
		})
	}
}

// A known term without agreed voters is the sign of a restore. This empty instance may not become master then, until
// all founders are present and empty too.
func TestEmptyInstanceWaitsForAPeerThatMayHaveRestoredABackup(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a peer has records", true, unchanged},
		{"all founders are present and empty", false, (*rig).emptyLogs},
		{"a founder is away", true, func(r *rig) {
			r.emptyLogs()
			r.silence(r.c)
		}},
		{"a founder is away, but the records are here", false, func(r *rig) {
			r.log = rigRecord(10)
			r.silence(r.c)
		}},
		{"votes alone found the cluster", false, func(r *rig) { r.cfg.Founding = FoundByVotes }},
		{"the cache is not kept on disk", false, func(r *rig) { r.cfg.Kept = false }},
		{"no term is known", false, func(r *rig) { r.disk.Reigned = 0 }},
		{"the voters are agreed", false, func(r *rig) { r.voters.Epoch = 5 }},
		{"the rule is off", false, func(r *rig) { r.cfg.Off = rule.Founding }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.joinRestoredCluster()
			c.vary(r)

			c.check(t, "awaits restored cache", r.awaitsRestoredCache())
		})
	}
}
