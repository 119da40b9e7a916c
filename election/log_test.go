package election

import (
	"net/netip"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// waitForOperator is the Config.PromoteWait with which only an operator may accept a possible loss of records.
const waitForOperator = -1

// A claimer notes the last record of each longer log, to copy it after winning; 0 means none. The log of the master b
// counts even if b is silent, and reaches at least to its resignation.
func TestClaimNotesHowFarEachLongerLogReaches(t *testing.T) {
	type ends struct{ b, c uint64 }

	for _, c := range []rigCase[ends]{
		{"the master and a slave have more", ends{12, 11}, unchanged},
		{"both are silent", ends{12, 0}, func(r *rig) { r.silence(r.b, r.c) }},
		{"the resignation names a later record", ends{14, 11}, func(r *rig) {
			r.seeResignationFor(r.cfg.Self, rigRecord(14))
		}},
		{"the log grew after the resignation", ends{12, 11}, func(r *rig) {
			r.seeResignationFor(r.cfg.Self, rigRecord(11))
		}},
		{"the resignation ended an earlier term", ends{12, 11}, func(r *rig) {
			r.seeResignationFor(r.cfg.Self, rigRecord(14))
			r.followed.Epoch = r.lastTerm + 1
		}},
		{"the local log has everything", ends{}, func(r *rig) {
			r.seeResignationFor(r.cfg.Self, rigRecord(14))
			r.log = rigRecord(14)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // All logs end at record 10.
			r.follow(r.b)
			r.b.Log = rigRecord(12)
			r.c.Log = rigRecord(11)
			c.vary(r)

			r.recordLongerLogs()
			c.check(t, "noted ends of b and c", ends{r.b.longerLogEnd.N, r.c.longerLogEnd.N})
		})
	}
}

func TestNotedEndOfALongerLogNeverShrinks(t *testing.T) {
	r := logRig(t) // All logs end at record 10.
	for _, record := range []uint64{14, 12} {
		r.b.Log = rigRecord(record)
		r.recordLongerLog(r.b)
	}

	if got, want := r.b.longerLogEnd, rigRecord(14); got != want {
		t.Errorf("the noted end is %v, want %v", got, want)
	}
}

// The claimer b lacks one record. A packet BEHIND makes it copy that before it starts its work.
func TestSlaveReportsItsLongerLogToAPeerThatIsBecomingMaster(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the peer requests votes", "behind", unchanged},
		{"the peer is opening", "behind", func(r *rig) { r.b.State = heartbeat.StateOpening }},
		{"the peer's claim is not stored", "", func(r *rig) { r.b.Asks = 0 }},
		{"the peer works already", "", func(r *rig) { r.b.State = heartbeat.StateMaster }},
		{"the peer has all records", "", func(r *rig) { r.b.Log = r.log }},
		{"this instance is master", "", (*rig).leadWithAllVotes},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // All logs end at record 10.
			r.b.State = heartbeat.StateClaiming
			r.b.Asks = r.lastTerm + 1
			r.b.Log = rigRecord(9)
			c.vary(r)
			r.clearOutput()

			r.reportLongerLog(r.b, &r.b.Packet)
			c.check(t, "sent packets", r.sentKinds())
		})
	}
}

func TestWinnerKnowsItsLogCompleteAfterADeathInSyncOrInANewCluster(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it was in sync when the master died", true, func(r *rig) {
			r.inSyncUntil = r.now
			r.seeDeath()
		}},
		{"the cluster is new", true, func(r *rig) {
			r.emptyLogs()
			r.disk.Reigned = 0
		}},
		{"the logs are empty after an earlier term", false, (*rig).emptyLogs},
		{"there are records, but no term is known", false, func(r *rig) { r.disk.Reigned = 0 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)

			r.startClaim(claimAfterSilence)
			c.check(t, "log known complete", r.newLogCatchUp().logKnownComplete)
		})
	}
}

// An operator forces this instance while both other voters are away. They may have further commits, and may have
// elected a later master.
func TestForcedWinnerNotesWhatTheMissingVotersMayHave(t *testing.T) {
	type doubts struct{ commits, laterMaster bool }

	for _, c := range []rigCase[doubts]{
		{"most voters are away", doubts{commits: true, laterMaster: true}, unchanged},
		{"a majority is present", doubts{}, func(r *rig) { r.renewContact(r.b) }},
		{"the claim was not forced", doubts{}, func(r *rig) { r.claim.kind = claimAfterSilence }},
		{"the cluster is new", doubts{}, func(r *rig) {
			r.copyFlags &^= heartbeat.CopyDurable
			r.claim.coldStart = true
			r.disk.Reigned = 0
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useCommits()
			r.copyFlags |= heartbeat.CopyDurable
			r.silence(r.b, r.c)
			r.claim.kind = claimForced
			c.vary(r)

			catchUp := r.newLogCatchUp()
			c.check(t, "doubts", doubts{catchUp.mayLackCommitted, catchUp.forcedWithoutVoters})
		})
	}
}

// A resignation names the last record of its term. The winner has copied the log up to record 12.
func TestWinnerHasAllAcknowledgedRecordsOnceItReachesTheLastResignation(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it has copied the last record", true, func(r *rig) { r.seeResignationFor(r.c.Instance, rigRecord(12)) }},
		{"the last record is still missing", false, func(r *rig) { r.seeResignationFor(r.c.Instance, rigRecord(13)) }},
		{"there has been a later master", false, func(r *rig) {
			r.seeResignationFor(r.c.Instance, rigRecord(12))
			r.disk.Reigned = r.lastTerm + 1
		}},
		{"it knows of no term and no resignation", false, func(r *rig) { r.disk.Reigned = 0 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // All logs end at record 10.
			c.vary(r)

			catchUp := r.newLogCatchUp()
			c.check(t, "has all acknowledged records", catchUp.hasAllAcknowledged(rigRecord(12)))
		})
	}
}

func TestWinnerCopiesFromReachablePeersAndFromTheResignedMaster(t *testing.T) {
	for _, c := range []rigCase[int]{
		{"both peers are reachable", 2, unchanged},
		{"the resigned master is silent", 2, func(r *rig) { r.silence(r.b) }},
		{"the other peer is silent", 1, func(r *rig) { r.silence(r.c) }},
		{"a peer has no cache address", 1, func(r *rig) { r.c.Cache = netip.AddrPort{} }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)

			resignedMaster := r.b.Instance
			c.check(t, "number of sources", len(r.catchUpSources(resignedMaster)))
		})
	}
}

// BarrierDone reports that the cache has copied up to record 12 for the term 5. A late report is ignored.
func TestEndOfCopyingCountsOnlyForTheTermThatIsOpening(t *testing.T) {
	for _, c := range []rigCase[heartbeat.LogPos]{
		{"the term is opening", rigRecord(12), unchanged},
		{"a later term is opening", rigRecord(10), func(r *rig) { r.term.epoch = 6 }},
		{"the work has started", rigRecord(10), (*rig).leadWithAllVotes},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // The last term had the epoch 5. All logs end at record 10.
			r.winWithAllVotes()
			c.vary(r)

			r.handleBarrierDone(BarrierDone{Epoch: 5, Log: rigRecord(12)})
			c.check(t, "end of the log", r.log)
		})
	}
}

// After a round of copying, the winner still lacks records of b. After a pause it requests another round with an
// EventBarrier, which names the peer and the address of its cache.
func TestWinnerCopiesAgainFromThePeerThatStillHasMore(t *testing.T) {
	type barrier struct {
		peer      string
		addresses int
	}

	for _, c := range []rigCase[barrier]{
		{"the pause is over", barrier{"b", 1}, unchanged},
		{"the peer has no cache address", barrier{"b", 0}, func(r *rig) { r.b.Cache = netip.AddrPort{} }},
		{"the pause is not over", barrier{"nobody", 0}, func(r *rig) { r.term.nextPullAt++ }},
		{"copying is under way", barrier{"nobody", 0}, func(r *rig) { r.term.nextPullAt = 0 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // All logs end at record 10.
			r.winWithAllVotes()
			r.b.longerLogEnd = rigRecord(12)
			r.term.nextPullAt = r.now
			c.vary(r)
			r.clearOutput()

			r.tickOpening()
			e := r.event(EventBarrier)
			c.check(t, "next request to copy", barrier{r.nameOf(e.Peer), len(e.Addrs)})
		})
	}
}

// The winner lacks two records of b, and waits while it can hope to copy them.
func TestWinnerStartsItsWorkOnceMissingRecordsCannotBeCopied(t *testing.T) {
	stuck := func(r *rig) { r.term.logLastGrewAt -= rigPeerTimeout }

	for _, c := range []rigCase[bool]{
		{"the peer is reachable", false, unchanged},
		{"the peer receives nothing", true, func(r *rig) { r.deafen(r.b) }},
		{"the peer refuses connections", true, func(r *rig) { r.b.refusesConnections = true }},
		{"an operator forces it", true, func(r *rig) { r.promote(withForce) }},
		{"the rule is off", true, func(r *rig) { r.cfg.Off = rule.Behind }},
		{"nothing has arrived for long", true, stuck},
		{"a record has just arrived", false, func(r *rig) {
			stuck(r)
			r.log = rigRecord(11)
		}},
		{"only an operator may give up", false, func(r *rig) {
			stuck(r)
			r.cfg.PromoteWait = waitForOperator
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // All logs end at record 10.
			r.winWithAllVotes()
			r.b.longerLogEnd = rigRecord(12)
			c.vary(r)

			c.check(t, "starts its work", r.tryStartWork())
		})
	}
}

func TestLossIsReportedUpToTheLongestUnreachableLog(t *testing.T) {
	r := logRig(t) // All logs end at record 10.
	r.winWithAllVotes()
	r.b.longerLogEnd = rigRecord(14)
	r.c.longerLogEnd = rigRecord(12)
	r.deafen(r.b, r.c)

	r.tryStartWork()
	if e := r.event(EventLogLost); e.From != rigRecord(10) || e.To != rigRecord(14) {
		t.Errorf("the loss reaches from %v to %v, want from the record 10 to 14", e.From, e.To)
	}
}

// An asynchronous cache may lose its latest writes. A new master warns of that only if a program has waited for a
// commit, which the flag CopyRelied records.
func TestAsynchronousCacheWarnsOfLossOnlyIfACallerReliedOnCommits(t *testing.T) {
	reliedHere := func(r *rig) { r.copyFlags = heartbeat.CopyRelied | heartbeat.CopyIntact }

	for _, c := range []rigCase[bool]{
		{"no caller has waited", false, unchanged},
		{"a caller has waited here", true, reliedHere},
		{"a caller has waited at a peer", true, func(r *rig) { r.b.Copy.Flags = heartbeat.CopyRelied }},
		{"only an earlier process of a peer says so", false, func(r *rig) {
			r.restart(r.b)
			r.b.Copy.Flags = heartbeat.CopyRelied
		}},
		{"there is no quorum, and this process has been master", false, func(r *rig) {
			reliedHere(r)
			r.lastEpochAsMaster = 5
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)

			c.check(t, "warns of possible loss", r.warnsOfPossibleLoss())
		})
	}
}

func TestFirstMasterAfterAGracefulStopDoesNotWarnOfLoss(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"it is the first master", "", unchanged},
		{"it has followed a master", "cache.maybe-lost", func(r *rig) { r.follow(r.b) }},
		{"it has been master", "cache.maybe-lost", func(r *rig) { r.lastEpochAsMaster = 5 }},
		{"a quorum has to prove the log complete", "cache.maybe-lost", (*rig).useCommits},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.syncReplication = true
			r.logEndsWithStop = true
			c.vary(r)
			r.clearOutput()

			r.reportLosses()
			c.check(t, "events", r.eventTypes())
		})
	}
}

// The voters that were unreachable may have elected another master since, whose records this log lacks.
func TestMasterForcedWithoutVotersWarnsAlthoughItsLogSeemsComplete(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the voters are missing", "cache.maybe-lost", unchanged},
		{"the voters are present", "", func(r *rig) { r.term.forcedWithoutVoters = false }},
		{"the cache has promised nothing", "", func(r *rig) { r.syncReplication = false }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.syncReplication = true
			r.term.logKnownComplete = true
			r.term.forcedWithoutVoters = true
			c.vary(r)
			r.clearOutput()

			r.reportLosses()
			c.check(t, "events", r.eventTypes())
		})
	}
}

func TestStateDirectoryIsNewOnlyUntilItsLogHasRecords(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the log is empty", true, (*rig).emptyLogs},
		{"the log has records", false, unchanged},
		{"the log has lost its records", false, func(r *rig) {
			r.updateLogState(LogAt{Log: r.log})
			r.emptyLogs()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.stateDirIsNew = true
			c.vary(r)

			r.updateLogState(LogAt{Log: r.log})
			c.check(t, "state dir is new", r.stateDirIsNew)
		})
	}
}

// Only a voter without a copy of the cache keeps track of which master has borrowed its votes.
func TestStoredLoanIsOutdatedOnceTheVoterKeepsACopy(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it keeps no copy", true, func(r *rig) { r.updateLogState(LogAt{Copy: heartbeat.CopyNone}) }},
		{"it keeps a copy", false, func(r *rig) { r.updateLogState(LogAt{}) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.disk.Loan.Known = true
			c.vary(r)

			c.check(t, "the loan is up to date", r.disk.Loan.Known)
		})
	}
}

func TestOwnEmptyCopyIsPartialIfAPeerHasRecords(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the peers have records", true, unchanged},
		{"all copies are empty", false, (*rig).emptyLogs},
		{"the rule is off", false, func(r *rig) { r.cfg.Off = rule.Whole }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.log = heartbeat.LogPos{}
			c.vary(r)

			c.check(t, "copy is partial", r.copyIsPartial())
		})
	}
}

func TestCopyOfAPeerIsPartialIfItSaysSoOrLacksAllRecords(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"all copies are empty", false, unchanged},
		{"the peer says so", true, func(r *rig) { r.b.Flags |= heartbeat.FlagCopying }},
		{"only this instance has records", true, func(r *rig) { r.log = rigRecord(1) }},
		{"only another peer has records", true, func(r *rig) { r.c.Log = rigRecord(1) }},
		{"the rule is off", false, func(r *rig) {
			r.b.Flags |= heartbeat.FlagCopying
			r.cfg.Off = rule.Whole
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // All logs end at record 10.
			r.emptyLogs()
			c.vary(r)

			c.check(t, "peer copy is partial", r.peerCopyIsPartial(r.b))
		})
	}
}

func TestOnlyASynchronousCopyOfAnEndedTermHasAllAcknowledgedPuts(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the master has resigned", true, unchanged},
		{"the cache is asynchronous", false, func(r *rig) { r.syncReplication = false }},
		{"the master still works", false, func(r *rig) { r.follow(r.b) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.syncReplication = true
			r.seeResignationFor(r.c.Instance, rigRecord(10))
			c.vary(r)

			c.check(t, "has all acked puts", r.hasAllAckedPuts())
		})
	}
}

func TestSlaveHasAllRecordsIfItWasInSyncAtTheEndOfTheTerm(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it has the last record of a resignation", true, func(r *rig) {
			r.seeResignationFor(r.c.Instance, rigRecord(10))
		}},
		{"it lacks the last record of a resignation", false, func(r *rig) {
			r.seeResignationFor(r.c.Instance, rigRecord(11))
		}},
		{"the master stepped down without a resignation", false, (*rig).seeStepDown},
		{"the master died while it was in sync", true, (*rig).seeDeath},
		{"the master died later", false, func(r *rig) {
			r.now += time.Millisecond
			r.seeDeath()
		}},
		{"there has been a later master", false, func(r *rig) {
			r.seeDeath()
			r.disk.Reigned = r.lastTerm + 1
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // All logs end at record 10.
			r.inSyncUntil = r.now
			c.vary(r)

			c.check(t, "has all records of last term", r.hasAllRecordsOfLastTerm())
		})
	}
}

func TestFormerMasterHasAllRecordsIfAQuorumKnowsOfNoLaterTerm(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it was the last master", true, unchanged},
		{"there is no quorum", false, func(r *rig) { r.cfg.Quorum = 0 }},
		{"there has been a later master", false, func(r *rig) { r.disk.Reigned = 6 }},
		{"there has never been a master", false, func(r *rig) {
			r.lastEpochAsMaster = 0
			r.disk.Reigned = 0
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // The last term had the epoch 5.
			r.cfg.Quorum = 2
			r.lastEpochAsMaster = 5
			c.vary(r)

			c.check(t, "has all records of last term", r.hasAllRecordsOfLastTerm())
		})
	}
}

// The log was restored from a backup under the epoch 5, so no other copy can have more until a later term.
func TestRestoredLogHasAllRecordsUntilThereIsAMaster(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"there has been no master since", true, unchanged},
		{"it follows a master", false, func(r *rig) { r.follow(r.b) }},
		{"it knows of a later term", false, func(r *rig) { r.disk.Reigned = 6 }},
		{"the restored records are gone", false, (*rig).emptyLogs},
		{"the instance is new", false, func(r *rig) {
			r.emptyLogs()
			r.disk.State = State{}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // The last term had the epoch 5.
			r.disk.Restored = 5
			c.vary(r)

			c.check(t, "has all records of last term", r.hasAllRecordsOfLastTerm())
		})
	}
}

// A start is cold if no records can be lost by it, so the instance need not wait for a better copy.
func TestStartIsColdOnlyWithoutAnySignOfRecords(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"all copies are empty", true, unchanged},
		{"it has followed a master", false, func(r *rig) { r.follow(r.b) }},
		{"it has been master", false, func(r *rig) { r.lastEpochAsMaster = 5 }},
		{"it has records", false, func(r *rig) { r.log = rigRecord(1) }},
		{"a peer has records", false, func(r *rig) { r.b.Log = rigRecord(1) }},
		{"an operator must decide after an earlier term", false, func(r *rig) { r.cfg.PromoteWait = waitForOperator }},
		{"an operator must decide, but there was no term", true, func(r *rig) {
			r.cfg.PromoteWait = waitForOperator
			r.disk.Reigned = 0
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // All logs end at record 10.
			r.emptyLogs()
			c.vary(r)

			c.check(t, "is cold start", r.isColdStart())
		})
	}
}

// The cache is synchronous, and the master is gone. The delay lets a peer with a better copy go first.
func TestSlaveThatMayLackAcknowledgedPutsDelaysItsClaim(t *testing.T) {
	for _, c := range []rigCase[time.Duration]{
		{"it is not sure of its copy", rigPeerTimeout, unchanged},
		{"an operator must decide", never, func(r *rig) { r.cfg.PromoteWait = waitForOperator }},
		{"a peer is sure of its copy", 3 * rigPeerTimeout, func(r *rig) { r.b.Flags |= heartbeat.FlagSure }},
		{"the cache is asynchronous", 0, func(r *rig) { r.syncReplication = false }},
		{"the start is cold", 0, (*rig).emptyLogs},
		{"the rule is off", 0, func(r *rig) { r.cfg.Off = rule.Sure }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.syncReplication = true
			c.vary(r)

			c.check(t, "delay for better copy", r.delayForBetterCopy())
		})
	}
}

func TestSlaveThatMayLackDurableCommitsNeverClaims(t *testing.T) {
	for _, c := range []rigCase[time.Duration]{
		{"the other copies are away", never, unchanged},
		{"an intact copy is back", 0, func(r *rig) { r.renewContact(r.b) }},
		{"the rule is off", 0, func(r *rig) { r.cfg.Off = rule.Proof }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useCommits()
			r.copyFlags |= heartbeat.CopyDurable
			r.silence(r.b, r.c)
			c.vary(r)

			c.check(t, "delay for better copy", r.delayForBetterCopy())
		})
	}
}

// A slave that may lack records usually waits for a better copy before it claims. It skips that wait if it was in sync
// at its master's last heartbeat. With a quorum it waits, because the voters may yet prove its copy complete.
func TestSlaveInSyncReplacesASilentMasterWithoutTheExtraWait(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it was in sync at the last heartbeat", true, unchanged},
		{"there is a quorum", false, (*rig).useQuorum},
		{"there has been a later master", false, func(r *rig) { r.disk.Reigned = r.lastTerm + 1 }},
		{"the master has stepped down", false, (*rig).seeStepDown},
		{"it has never had a master", false, func(r *rig) {
			r.followed = followedMaster{}
			r.disk.Reigned = 0
		}},
		{"it was never in sync, and the clock has just started", false, func(r *rig) {
			r.inSyncUntil = 0
			r.followed.heardAt = time.Millisecond
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.follow(r.b)
			r.inSyncUntil = r.now
			c.vary(r)

			c.check(t, "skips promote wait", r.skipsPromoteWait())
		})
	}
}

// This slave was in sync at the last heartbeat of its master b, which would let it claim without an extra wait. But the
// slave c has one more record.
func TestSlaveInSyncStillWaitsForAnEligibleSlaveWithMoreRecords(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"that slave can take over", true, unchanged},
		{"only the master has more", false, func(r *rig) { r.c.Log = r.log }},
		{"that slave receives nothing", false, func(r *rig) { r.deafen(r.c) }},
		{"that slave is drained", false, func(r *rig) { r.c.Flags |= heartbeat.FlagDrained }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t) // All logs end at record 10.
			r.follow(r.b)
			r.inSyncUntil = r.now
			r.b.Log = rigRecord(11)
			r.c.Log = rigRecord(11)
			c.vary(r)

			c.check(t, "waits", !r.skipsPromoteWait())
		})
	}
}

// This instance and c are still copying the cache, and only b has all of it.
func TestWholeCopyIsBetterOnlyIfItsPeerCanBecomeMaster(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the peer has a whole copy", true, unchanged},
		{"the local copy is whole too", false, func(r *rig) { r.awaitsSnapshot = false }},
		{"the peer receives nothing", false, func(r *rig) { r.deafen(r.b) }},
		{"the peer's claim has failed", false, func(r *rig) { r.b.claimAttempts = 1 }},
		{"the peer's claim is under way", true, func(r *rig) {
			r.b.claimAttempts = 1
			r.b.State = heartbeat.StateClaiming
		}},
		{"the peer is sure, but its copy is partial too", false, func(r *rig) {
			r.b.Flags |= heartbeat.FlagCopying | heartbeat.FlagSure
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.awaitsSnapshot = true
			r.c.Flags |= heartbeat.FlagCopying
			c.vary(r)

			c.check(t, "better copy exists", r.betterCopyExists())
		})
	}
}
