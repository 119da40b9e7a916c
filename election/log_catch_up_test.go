package election

import (
	"net/netip"
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestClaimNotesHowFarEachLongerLogReaches(t *testing.T) {
	type ends struct{ b, c uint64 }
	check := roleCheck(t, func(m *roleRig) {
		m.follow()
		m.b.Log = rigRecord(12)
		m.c.Log = rigRecord(11)
	}, func(m *roleRig) ends {
		m.recordLongerLogs()
		return ends{m.b.longerLogEnd.N, m.c.longerLogEnd.N}
	})

	check("the master and a slave have more", ends{12, 11}, nil)
	check("both are silent", ends{12, 0}, func(m *roleRig) { m.mute(m.b, m.c) })
	check("the resignation names a later record", ends{14, 11}, func(m *roleRig) { m.seeResignation(m.cfg.Self, 14) })
	check("the log grew after the resignation", ends{12, 11}, func(m *roleRig) { m.seeResignation(m.cfg.Self, 11) })
	check("the resignation ended an earlier term", ends{12, 11}, func(m *roleRig) {
		m.seeResignation(m.cfg.Self, 14)
		m.followed.Epoch = 6
	})
	check("the local log has everything", ends{}, func(m *roleRig) {
		m.seeResignation(m.cfg.Self, 14)
		m.log = rigRecord(14)
	})
}

func TestNotedEndOfALongerLogNeverShrinks(t *testing.T) {
	m := newRoleRig(t)
	for _, record := range []uint64{14, 12} {
		m.b.Log = rigRecord(record)
		m.recordLongerLog(m.b)
	}

	if got, want := m.b.longerLogEnd, rigRecord(14); got != want {
		t.Errorf("the noted end is %v, want %v", got, want)
	}
}

func TestSlaveReportsItsLongerLogToAPeerThatIsBecomingMaster(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.b.State = heartbeat.StateClaiming
		m.b.Asks = 6
		m.b.Log = rigRecord(9)
	}, func(m *roleRig) string {
		m.reportLongerLog(m.b, &m.b.Packet)
		return m.sentKinds()
	})

	check("the peer requests votes", "behind", nil)
	check("the peer is opening", "behind", func(m *roleRig) { m.b.State = heartbeat.StateOpening })
	check("the peer's claim is not stored", "", func(m *roleRig) { m.b.Asks = 0 })
	check("the peer works already", "", func(m *roleRig) { m.b.State = heartbeat.StateMaster })
	check("the peer has all records", "", func(m *roleRig) { m.b.Log = m.log })
	check("this instance is master", "", (*roleRig).lead)
}

func TestWinnerKnowsItsLogCompleteAfterADeathInSyncOrInANewCluster(t *testing.T) {
	check := roleCheck(t, nil, func(m *roleRig) bool {
		m.startClaim(claimAfterSilence)
		return m.newLogCatchUp().logKnownComplete
	})

	check("it was in sync when the master died", true, func(m *roleRig) {
		m.inSyncUntil = m.now
		m.seeDeath()
	})
	check("the cluster is new", true, func(m *roleRig) {
		m.emptyLogs()
		m.disk.Reigned = 0
	})
	check("the logs are empty after an earlier term", false, (*roleRig).emptyLogs)
	check("there are records, but no term is known", false, func(m *roleRig) { m.disk.Reigned = 0 })
}

func TestForcedWinnerNotesWhatTheMissingVotersMayHave(t *testing.T) {
	type doubts struct{ commits, laterMaster bool }
	check := roleCheck(t, func(m *roleRig) {
		m.useCommits()
		m.copyFlags |= heartbeat.CopyDurable
		m.mute(m.b, m.c)
		m.claim.kind = claimForced
	}, func(m *roleRig) doubts {
		c := m.newLogCatchUp()
		return doubts{c.mayLackCommitted, c.forcedWithoutVoters}
	})

	check("most voters are away", doubts{commits: true, laterMaster: true}, nil)
	check("a majority is present", doubts{}, func(m *roleRig) { m.hear(m.b) })
	check("the claim was not forced", doubts{}, func(m *roleRig) { m.claim.kind = claimAfterSilence })
	check("the cluster is new", doubts{}, func(m *roleRig) {
		m.copyFlags &^= heartbeat.CopyDurable
		m.claim.coldStart = true
		m.disk.Reigned = 0
	})
}

func TestWinnerHasAllAcknowledgedRecordsOnceItReachesTheLastResignation(t *testing.T) {
	check := roleCheck(t, nil, func(m *roleRig) bool {
		c := m.newLogCatchUp()
		return c.hasAllAcknowledged(rigRecord(12))
	})

	check("it has copied the last record", true, func(m *roleRig) { m.seeResignation(m.c.Instance, 12) })
	check("the last record is still missing", false, func(m *roleRig) { m.seeResignation(m.c.Instance, 13) })
	check("there has been a later master", false, func(m *roleRig) {
		m.seeResignation(m.c.Instance, 12)
		m.disk.Reigned = 6
	})
	check("it knows of no term and no resignation", false, func(m *roleRig) { m.disk.Reigned = 0 })
}

func TestWinnerCopiesFromReachablePeersAndFromTheResignedMaster(t *testing.T) {
	check := roleCheck(t, nil, func(m *roleRig) int { return len(m.catchUpSources(m.b.Instance)) })

	check("both peers are reachable", 2, nil)
	check("the resigned master is silent", 2, func(m *roleRig) { m.mute(m.b) })
	check("the other peer is silent", 1, func(m *roleRig) { m.mute(m.c) })
	check("a peer has no cache address", 1, func(m *roleRig) { m.c.Cache = netip.AddrPort{} })
}

func TestEndOfCopyingCountsOnlyForTheTermThatIsOpening(t *testing.T) {
	check := roleCheck(t, (*roleRig).win, func(m *roleRig) heartbeat.LogPos {
		m.handleBarrierDone(BarrierDone{Epoch: 5, Log: rigRecord(12)})
		return m.log
	})

	check("the term is opening", rigRecord(12), nil)
	check("a later term is opening", rigRecord(10), func(m *roleRig) { m.term.epoch = 6 })
	check("the work has started", rigRecord(10), (*roleRig).lead)
}

func TestWinnerCopiesAgainFromThePeerThatStillHasMore(t *testing.T) {
	type barrier struct {
		peer      string
		addresses int
	}
	check := roleCheck(t, func(m *roleRig) {
		m.win()
		m.b.longerLogEnd = rigRecord(12)
		m.term.nextPullAt = m.now
	}, func(m *roleRig) barrier {
		m.tickOpening()
		e := m.event(EventBarrier)
		return barrier{m.nameOf(e.Peer), len(e.Addrs)}
	})

	check("the pause is over", barrier{"b", 1}, nil)
	check("the peer has no cache address", barrier{"b", 0}, func(m *roleRig) { m.b.Cache = netip.AddrPort{} })
	check("the pause is not over", barrier{"nobody", 0}, func(m *roleRig) { m.term.nextPullAt++ })
	check("copying is under way", barrier{"nobody", 0}, func(m *roleRig) { m.term.nextPullAt = 0 })
}

func TestWinnerStartsItsWorkOnceMissingRecordsCannotBeCopied(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.win()
		m.b.longerLogEnd = rigRecord(12)
	}, (*roleRig).tryStartWork)
	stuck := func(m *roleRig) { m.term.logLastGrewAt -= rigDown }

	check("the peer is reachable", false, nil)
	check("the peer receives nothing", true, func(m *roleRig) { m.deafen(m.b) })
	check("the peer refuses connections", true, func(m *roleRig) { m.b.refusesConnections = true })
	check("an operator forces it", true, func(m *roleRig) { m.promote(true) })
	check("the rule is off", true, func(m *roleRig) { m.cfg.Off = RuleBehind })
	check("nothing has arrived for long", true, stuck)
	check("a record has just arrived", false, func(m *roleRig) {
		stuck(m)
		m.log = rigRecord(11)
	})
	check("only an operator may give up", false, func(m *roleRig) {
		stuck(m)
		m.cfg.PromoteWait = -1
	})
}

func TestLossIsReportedUpToTheLongestUnreachableLog(t *testing.T) {
	m := newRoleRig(t)
	m.win()
	m.b.longerLogEnd = rigRecord(14)
	m.c.longerLogEnd = rigRecord(12)
	m.deafen(m.b, m.c)

	m.tryStartWork()
	if e := m.event(EventLogLost); e.From != rigRecord(10) || e.To != rigRecord(14) {
		t.Errorf("the loss reaches from %v to %v, want from the record 10 to 14", e.From, e.To)
	}
}

func TestAsynchronousCacheWarnsOfLossOnlyIfACallerReliedOnCommits(t *testing.T) {
	check := roleCheck(t, nil, (*roleRig).warnsOfPossibleLoss)
	reliedHere := func(m *roleRig) { m.copyFlags = heartbeat.CopyRelied | heartbeat.CopyIntact }

	check("no caller has waited", false, nil)
	check("a caller has waited here", true, reliedHere)
	check("a caller has waited at a peer", true, func(m *roleRig) { m.b.Copy.Flags = heartbeat.CopyRelied })
	check("only an earlier process of a peer says so", false, func(m *roleRig) {
		m.restart(m.b)
		m.b.Copy.Flags = heartbeat.CopyRelied
	})
	check("there is no quorum, and this process has been master", false, func(m *roleRig) {
		reliedHere(m)
		m.lastEpochAsMaster = 5
	})
}

func TestFirstMasterAfterAGracefulStopDoesNotWarnOfLoss(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.syncReplication = true
		m.logEndsWithStop = true
	}, func(m *roleRig) string {
		m.reportLosses()
		return m.eventTypes()
	})

	check("it is the first master", "", nil)
	check("it has followed a master", "cache.maybe-lost", (*roleRig).follow)
	check("it has been master", "cache.maybe-lost", func(m *roleRig) { m.lastEpochAsMaster = 5 })
	check("a quorum has to prove the log complete", "cache.maybe-lost", (*roleRig).useCommits)
}

func TestMasterForcedWithoutVotersWarnsAlthoughItsLogSeemsComplete(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.syncReplication = true
		m.term.logKnownComplete = true
		m.term.forcedWithoutVoters = true
	}, func(m *roleRig) string {
		m.reportLosses()
		return m.eventTypes()
	})

	check("the voters are missing", "cache.maybe-lost", nil)
	check("the voters are present", "", func(m *roleRig) { m.term.forcedWithoutVoters = false })
	check("the cache has promised nothing", "", func(m *roleRig) { m.syncReplication = false })
}
