package election

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestClaimWaitsForObjections(t *testing.T) {
	check := roleCheck(t, nil, func(m *roleRig) bool {
		m.campaign(claimAfterSilence)
		return !m.claimWon()
	})

	check("it has just been announced", true, nil)
	check("the rule is off", false, func(m *roleRig) { m.cfg.Off = RuleWindow })
}

func TestForcedClaimSkipsTheEpochsThatMissingVotersMayHaveUsed(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useQuorum()
		m.mute(m.b, m.c)
	}, func(m *roleRig) uint64 { return m.claim.epoch })

	check("most voters are away", 6+forcedEpochGap, func(m *roleRig) { m.startClaim(claimForced) })
	check("the claim is not forced", 6, func(m *roleRig) { m.startClaim(claimAfterSilence) })
	check("a majority is present", 6, func(m *roleRig) {
		m.hear(m.b)
		m.startClaim(claimForced)
	})
	check("no earlier term is known", 6, func(m *roleRig) {
		m.disk.Reigned = 0
		m.startClaim(claimForced)
	})
}

func TestClaimIsSentOnlyOnceItsEpochIsStored(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.startClaim(claimAfterSilence) }, func(m *roleRig) string {
		m.tickClaim()
		return m.sentKinds()
	})

	check("the write is under way", "", nil)
	check("only an earlier write is done", "", func(m *roleRig) { m.handleSaved(m.claim.saveSeq - 1) })
	check("the write is done", "claim", (*roleRig).storeState)
	check("the rule is off", "claim", func(m *roleRig) {
		m.cfg.Off = RuleSaveFirst
		m.raiseClaimEpoch()
	})
}

func TestWaitForObjectionsBeginsOnlyWithTheSaveOfARunningClaim(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.startClaim(claimAfterSilence) }, func(m *roleRig) bool {
		m.now += time.Millisecond
		m.storeState()
		return m.claim.announcedAt == m.now
	})

	check("the claim waits for that save", true, nil)
	check("the claim was stored before", false, (*roleRig).storeState)
	check("the claim was withdrawn", false, func(m *roleRig) { m.withdrawClaim("drained") })
}

func TestClaimWithoutVotesFailsAtItsDeadlineUnlessVotesAreBeingStored(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useQuorum()
		m.campaign(claimAfterSilence)
		m.claim.deadline = m.now
	}, func(m *roleRig) string {
		m.tickClaim()
		return m.eventTypes()
	})

	check("no voter has answered", "no-majority state", nil)
	check("a voter is storing its vote", "", func(m *roleRig) { m.b.Promise.Instance = m.cfg.Self })
}

func TestClaimAfterARefusalIsRepeatedWithinItsShortWait(t *testing.T) {
	m := newRoleRig(t)
	m.campaign(claimAfterRefusal)
	m.tickClaim()

	if got, want := m.claim.nextSendAt-m.now, m.timers.Refused/3; got != want {
		t.Errorf("the claim is repeated after %v, want %v", got, want)
	}
}

func TestMajorityWinsAtOnceIfTheMasterIsSurelyGone(t *testing.T) {
	check := roleCheck(t, (*roleRig).useQuorum, func(m *roleRig) bool {
		m.collectVotes()
		return m.claimWon()
	})

	check("the master is dead", true, func(m *roleRig) { m.campaign(claimAfterDeath) })
	check("the master has resigned", true, func(m *roleRig) { m.campaign(claimAfterHandover) })
	check("the master is only silent", false, func(m *roleRig) { m.campaign(claimAfterSilence) })
}

func TestForceEndsWithTheTerm(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useQuorum()
		m.win()
		m.term.forced = true
	}, (*roleRig).isForced)

	check("the term lasts", true, nil)
	check("the term has ended", false, func(m *roleRig) { m.endTerm("isolated") })
}

func TestRefusedConnectionsAreIgnoredForAWhileAfterAFalseSuspicion(t *testing.T) {
	check := roleCheck(t, nil, func(m *roleRig) bool {
		m.withdrawClaim("the master lives")
		m.seeRefusal()
		return m.suspectsMaster()
	})

	check("a claim after a refusal was withdrawn", false, func(m *roleRig) { m.campaign(claimAfterRefusal) })
	check("another claim was withdrawn", true, func(m *roleRig) { m.campaign(claimAfterSilence) })
}

func TestOwnVoteIsFreedWhenAClaimOrATermEnds(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useQuorum()
		m.campaign(claimAfterSilence)
		m.collectVotes()
	}, (*roleRig).hasUnexpiredPromise)

	check("the claim lasts", true, nil)
	check("the claim is withdrawn", false, func(m *roleRig) { m.withdrawClaim("drained") })
	check("the master resigns", false, func(m *roleRig) {
		m.beginTerm()
		m.resign(m.b.Instance)
	})
	check("the term is lost", false, func(m *roleRig) {
		m.beginTerm()
		m.endTerm("the work has ended")
	})
}

// competeWithPeer starts a claim for the epoch 6. The peer b claims that epoch too, and ranks worse.
func (m *roleRig) competeWithPeer() {
	m.campaign(claimAfterSilence)
	m.b.State = heartbeat.StateClaiming
	m.b.Epoch = 6
}

func TestClaimGivesWayToABetterOneThatCanWin(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.competeWithPeer()
		m.b.Order.Position = 1
	}, func(m *roleRig) bool {
		m.handleCompetingClaim(m.b, &m.b.Packet)
		return m.state == heartbeat.StateSlave
	})
	cannotGetVotes := func(m *roleRig) {
		m.useQuorum()
		m.deafen(m.b)
	}

	check("the other ranks better", true, nil)
	check("the other ranks worse", false, func(m *roleRig) { m.b.Order.Position = 0 })
	check("the other ranks worse, but is forced", true, func(m *roleRig) {
		m.b.Order.Position = 0
		m.b.Flags |= heartbeat.FlagForced
	})
	check("the rule is off", false, func(m *roleRig) { m.cfg.Off = RuleCrossed })
	check("the other receives nothing, and needs no votes", true, func(m *roleRig) { m.deafen(m.b) })
	check("the other cannot receive its votes", false, cannotGetVotes)
	check("the other cannot receive its votes, and that rule is off", true, func(m *roleRig) {
		cannotGetVotes(m)
		m.cfg.Off = RuleConfirmed
	})
}

func TestLoserWithoutAVoteAlsoWaitsForTheVoteOfTheDatabaseToExpire(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useQuorum()
		m.competeWithPeer()
		m.b.Order.Position = 1
		m.cfg.Store = true
		m.voters.Seats[0].Node = [4]byte{'d'}
	}, func(m *roleRig) time.Duration {
		m.handleCompetingClaim(m.b, &m.b.Packet)
		return m.backoffUntil - m.now
	})

	check("it has no vote", rigBackoff+rigDown, nil)
	check("it has a vote", rigBackoff, (*roleRig).useQuorum)
	check("there is no database", rigBackoff, func(m *roleRig) { m.cfg.Store = false })
}

func TestBetterClaimOutbidsItsRivalOnceAndOtherwiseRepeatsItself(t *testing.T) {
	type answer struct {
		epoch uint64
		sent  string
	}
	check := roleCheck(t, (*roleRig).competeWithPeer, func(m *roleRig) answer {
		m.handleCompetingClaim(m.b, &m.b.Packet)
		return answer{m.claim.epoch, m.sentKinds()}
	})

	check("the rival has the same epoch", answer{7, ""}, nil)
	check("the rival has a lower epoch", answer{6, "claim"}, func(m *roleRig) { m.b.Epoch = 5 })
	check("the claim is not stored", answer{6, ""}, func(m *roleRig) { m.claim.stored = false })
	check("the claim has outbid a rival before", answer{7, "claim"}, func(m *roleRig) {
		m.handleCompetingClaim(m.b, &m.b.Packet)
		m.storeState()
		m.b.Epoch = 7
	})
}

func TestClaimRaisesItsEpochIfARefusingVoterHasUsedIt(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useQuorum()
		m.campaign(claimAfterSilence)
		m.b.Promise.Epoch = 6
	}, func(m *roleRig) uint64 {
		m.handleVoteRefusal(&m.b.Packet)
		return m.claim.epoch
	})

	check("the voter has used the epoch", 7, nil)
	check("the voter has used a lower one", 6, func(m *roleRig) { m.b.Promise.Epoch = 5 })
	check("the vote was for this claim", 6, func(m *roleRig) { m.b.Promise.Instance = m.cfg.Self })
	check("the claim is not stored", 6, func(m *roleRig) { m.claim.stored = false })
	check("the claim is forced", 6, func(m *roleRig) { m.claim.kind = claimForced })
	check("the claim was withdrawn", 6, func(m *roleRig) { m.withdrawClaim("drained") })
	check("the rule is off", 6, func(m *roleRig) { m.cfg.Off = RuleRaise })
}

func TestClaimOutbidsAVoteThatIsStillBoundOnlyAFewTimes(t *testing.T) {
	const refusals = maxOutbids + 2
	check := roleCheck(t, (*roleRig).useQuorum, func(m *roleRig) uint64 {
		m.campaign(claimAfterSilence)
		first := m.claim.epoch
		for range refusals {
			m.b.Promise.Epoch = m.claim.epoch
			m.handleVoteRefusal(&m.b.Packet)
			m.storeState()
		}
		return m.claim.epoch - first
	})

	check("the vote is free", refusals, nil)
	check("the vote is bound to a rival", maxOutbids, func(m *roleRig) { m.b.Promise.Instance = m.c.Instance })
}

func TestPlainPromoteClaimsOnlyIfThatIsSafe(t *testing.T) {
	check := roleCheck(t, nil, func(m *roleRig) bool {
		before := m.claim.epoch
		m.promote(false)
		return m.claim.epoch > before
	})

	check("there is no master", true, nil)
	check("there is a master", false, (*roleRig).follow)
	check("it claims already", false, func(m *roleRig) { m.campaign(claimAfterSilence) })
	check("it is drained", false, (*roleRig).drain)
	check("it still listens for a master", false, func(m *roleRig) { m.listenForMaster(rigDown) })
	check("a peer has a better copy", false, func(m *roleRig) { m.awaitsSnapshot = true })
	check("an operator must accept a possible loss", false, func(m *roleRig) {
		m.syncReplication = true
		m.cfg.PromoteWait = -1
	})
}

func TestForcedPromoteClaimsOrRequestsAHandover(t *testing.T) {
	check := roleCheck(t, nil, func(m *roleRig) string {
		m.promote(true)
		m.tickRequest()
		return strings.TrimSpace(m.sentKinds() + " " + m.eventTypes())
	})

	check("there is no master", "state", nil)
	check("there is a master", "request", (*roleRig).follow)
	check("a plain claim is under way", "withdraw state state", func(m *roleRig) { m.campaign(claimAfterSilence) })
	check("a forced claim is under way", "", func(m *roleRig) { m.campaign(claimForced) })
}

func TestPlainPromoteDoesNotChangeWhetherAWinnerWaitsForRecords(t *testing.T) {
	check := roleCheck(t, (*roleRig).win, func(m *roleRig) bool {
		m.promote(false)
		return !m.term.skipCatchUp
	})

	check("it was not forced", true, nil)
	check("it was forced before", false, func(m *roleRig) { m.promote(true) })
}
