package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestStateDirectoryIsNewOnlyUntilItsLogHasRecords(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.stateDirIsNew = true }, func(m *roleRig) bool {
		m.updateLogState(LogAt{Log: m.log})
		return m.stateDirIsNew
	})

	check("the log is empty", true, (*roleRig).emptyLogs)
	check("the log has records", false, nil)
	check("the log has lost its records", false, func(m *roleRig) {
		m.updateLogState(LogAt{Log: m.log})
		m.emptyLogs()
	})
}

func TestStoredLoanIsOutdatedOnceTheVoterKeepsACopy(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.disk.Loan.Known = true }, func(m *roleRig) bool {
		return m.disk.Loan.Known
	})

	check("it keeps no copy", true, func(m *roleRig) { m.updateLogState(LogAt{Copy: heartbeat.CopyNone}) })
	check("it keeps a copy", false, func(m *roleRig) { m.updateLogState(LogAt{}) })
}

func TestOwnEmptyCopyIsPartialIfAPeerHasRecords(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.log = heartbeat.LogPos{} }, (*roleRig).copyIsPartial)

	check("the peers have records", true, nil)
	check("all copies are empty", false, (*roleRig).emptyLogs)
	check("the rule is off", false, func(m *roleRig) { m.cfg.Off = RuleWhole })
}

func TestCopyOfAPeerIsPartialIfItSaysSoOrLacksAllRecords(t *testing.T) {
	check := roleCheck(t, (*roleRig).emptyLogs, func(m *roleRig) bool { return m.peerCopyIsPartial(m.b) })

	check("all copies are empty", false, nil)
	check("the peer says so", true, func(m *roleRig) { m.b.Flags |= heartbeat.FlagCopying })
	check("only this instance has records", true, func(m *roleRig) { m.log = rigRecord(1) })
	check("only another peer has records", true, func(m *roleRig) { m.c.Log = rigRecord(1) })
	check("the rule is off", false, func(m *roleRig) {
		m.b.Flags |= heartbeat.FlagCopying
		m.cfg.Off = RuleWhole
	})
}

func TestOnlyASynchronousCopyOfAnEndedTermHasAllAcknowledgedPuts(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.syncReplication = true
		m.seeResignation(m.c.Instance, 10)
	}, (*roleRig).hasAllAckedPuts)

	check("the master has resigned", true, nil)
	check("the cache is asynchronous", false, func(m *roleRig) { m.syncReplication = false })
	check("the master still works", false, (*roleRig).follow)
}

func TestSlaveHasAllRecordsIfItWasInSyncAtTheEndOfTheTerm(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.inSyncUntil = m.now }, (*roleRig).hasAllRecordsOfLastTerm)

	check("it has the last record of a resignation", true, func(m *roleRig) { m.seeResignation(m.c.Instance, 10) })
	check("it lacks the last record of a resignation", false, func(m *roleRig) { m.seeResignation(m.c.Instance, 11) })
	check("the master stepped down without a resignation", false, (*roleRig).seeStepDown)
	check("the master died while it was in sync", true, (*roleRig).seeDeath)
	check("the master died later", false, func(m *roleRig) {
		m.now += time.Millisecond
		m.seeDeath()
	})
	check("there has been a later master", false, func(m *roleRig) {
		m.seeDeath()
		m.disk.Reigned = 6
	})
}

func TestFormerMasterHasAllRecordsIfAQuorumKnowsOfNoLaterTerm(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.cfg.Quorum = 2
		m.lastEpochAsMaster = 5
	}, (*roleRig).hasAllRecordsOfLastTerm)

	check("it was the last master", true, nil)
	check("there is no quorum", false, func(m *roleRig) { m.cfg.Quorum = 0 })
	check("there has been a later master", false, func(m *roleRig) { m.disk.Reigned = 6 })
	check("there has never been a master", false, func(m *roleRig) {
		m.lastEpochAsMaster = 0
		m.disk.Reigned = 0
	})
}

func TestRestoredLogHasAllRecordsUntilThereIsAMaster(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.disk.Restored = 5 }, (*roleRig).hasAllRecordsOfLastTerm)

	check("there has been no master since", true, nil)
	check("it follows a master", false, (*roleRig).follow)
	check("it knows of a later term", false, func(m *roleRig) { m.disk.Reigned = 6 })
	check("the restored records are gone", false, (*roleRig).emptyLogs)
	check("the instance is new", false, func(m *roleRig) {
		m.emptyLogs()
		m.disk.State = State{}
	})
}

func TestStartIsColdOnlyWithoutAnySignOfRecords(t *testing.T) {
	check := roleCheck(t, (*roleRig).emptyLogs, (*roleRig).isColdStart)

	check("all copies are empty", true, nil)
	check("it has followed a master", false, (*roleRig).follow)
	check("it has been master", false, func(m *roleRig) { m.lastEpochAsMaster = 5 })
	check("it has records", false, func(m *roleRig) { m.log = rigRecord(1) })
	check("a peer has records", false, func(m *roleRig) { m.b.Log = rigRecord(1) })
	check("an operator must decide after an earlier term", false, func(m *roleRig) { m.cfg.PromoteWait = -1 })
	check("an operator must decide, but there was no term", true, func(m *roleRig) {
		m.cfg.PromoteWait = -1
		m.disk.Reigned = 0
	})
}

func TestSlaveThatMayLackAcknowledgedPutsDelaysItsClaim(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.syncReplication = true }, (*roleRig).delayForBetterCopy)

	check("it is not sure of its copy", rigDown, nil)
	check("an operator must decide", never, func(m *roleRig) { m.cfg.PromoteWait = -1 })
	check("a peer is sure of its copy", 3*rigDown, func(m *roleRig) { m.b.Flags |= heartbeat.FlagSure })
	check("the cache is asynchronous", 0, func(m *roleRig) { m.syncReplication = false })
	check("the start is cold", 0, (*roleRig).emptyLogs)
	check("the rule is off", 0, func(m *roleRig) { m.cfg.Off = RuleSure })
}

func TestSlaveThatMayLackDurableCommitsNeverClaims(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useCommits()
		m.copyFlags |= heartbeat.CopyDurable
		m.mute(m.b, m.c)
	}, (*roleRig).delayForBetterCopy)

	check("the other copies are away", never, nil)
	check("an intact copy is back", 0, func(m *roleRig) { m.hear(m.b) })
	check("the rule is off", 0, func(m *roleRig) { m.cfg.Off = RuleProof })
}

func TestSlaveInSyncReplacesASilentMasterWithoutTheExtraWait(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.follow()
		m.inSyncUntil = m.now
	}, (*roleRig).skipsPromoteWait)

	check("it was in sync at the last heartbeat", true, nil)
	check("there is a quorum", false, (*roleRig).useQuorum)
	check("there has been a later master", false, func(m *roleRig) { m.disk.Reigned = 6 })
	check("the master has stepped down", false, (*roleRig).seeStepDown)
	check("it has never had a master", false, func(m *roleRig) {
		m.followed = followedMaster{}
		m.disk.Reigned = 0
	})
	check("it was never in sync, and the clock has just started", false, func(m *roleRig) {
		m.inSyncUntil = 0
		m.followed.heardAt = time.Millisecond
	})
}

func TestSlaveInSyncStillWaitsForAnEligibleSlaveWithMoreRecords(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.follow()
		m.inSyncUntil = m.now
		m.b.Log = rigRecord(11)
		m.c.Log = rigRecord(11)
	}, func(m *roleRig) bool { return !m.skipsPromoteWait() })

	check("that slave can take over", true, nil)
	check("only the master has more", false, func(m *roleRig) { m.c.Log = m.log })
	check("that slave receives nothing", false, func(m *roleRig) { m.deafen(m.c) })
	check("that slave is drained", false, func(m *roleRig) { m.c.Flags |= heartbeat.FlagDrained })
}

func TestWholeCopyIsBetterOnlyIfItsPeerCanBecomeMaster(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.awaitsSnapshot = true
		m.c.Flags |= heartbeat.FlagCopying
	}, (*roleRig).betterCopyExists)

	check("the peer has a whole copy", true, nil)
	check("the local copy is whole too", false, func(m *roleRig) { m.awaitsSnapshot = false })
	check("the peer receives nothing", false, func(m *roleRig) { m.deafen(m.b) })
	check("the peer's claim has failed", false, func(m *roleRig) { m.b.claimAttempts = 1 })
	check("the peer's claim is under way", true, func(m *roleRig) {
		m.b.claimAttempts = 1
		m.b.State = heartbeat.StateClaiming
	})
	check("the peer is sure, but its copy is partial too", false, func(m *roleRig) {
		m.b.Flags |= heartbeat.FlagCopying | heartbeat.FlagSure
	})
}
