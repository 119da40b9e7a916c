package election

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// takeTurn lets this slave compute its turn to claim, and lets the time pass until then.
func (m *roleRig) takeTurn() {
	m.tickSlave()
	if m.claimTurn.ownTurnAt > m.now {
		m.now = m.claimTurn.ownTurnAt
		m.tickSlave()
	}
}

// drainPeers makes all peers report that they are drained.
func (m *roleRig) drainPeers() {
	for _, p := range m.peers {
		p.Flags |= heartbeat.FlagDrained
	}
}

func TestNewInstanceListensForItsWholeTime(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.state = heartbeat.StateListening }, func(m *roleRig) bool {
		m.tickSlave()
		return m.state == heartbeat.StateListening
	})

	check("time is left", true, func(m *roleRig) { m.listenForMaster(rigDown) })
	check("the time is up", false, nil)
}

func TestSuspectedMasterIsReportedGoneOnlyAfterItsTimeout(t *testing.T) {
	type takeover struct {
		events string
		cause  Cause
	}
	check := roleCheck(t, (*roleRig).seeRefusal, func(m *roleRig) takeover {
		m.takeTurn()
		return takeover{m.eventTypes(), m.event(EventState).Cause}
	})

	check("it has not timed out", takeover{"state", CauseRefusal}, nil)
	check("it has timed out", takeover{"master state", CauseSilence}, func(m *roleRig) {
		m.followed.heardAt -= rigDown
	})
}

func TestNamedSuccessorDoesNotWaitForAnOperator(t *testing.T) {
	m := newRoleRig(t)
	m.syncReplication = true
	m.cfg.PromoteWait = -1
	m.seeResignation(m.cfg.Self, 11)
	m.noMasterSince -= 2 * rigDown
	m.out = Output{}

	m.tickSlave()
	if got := m.eventTypes(); m.state != heartbeat.StateClaiming || got != "state" {
		t.Errorf("the state is %v with the events %q, want a claim and no other event", m.state, got)
	}
}

func TestSlaveTakesTheSlotOfItsRank(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.b.Position = 1 }, func(m *roleRig) int {
		m.tickSlave()
		return int((m.claimTurn.ownTurnAt - m.now) / m.timers.Slot)
	})

	check("one peer goes first", 1, nil)
	check("two peers go first", 2, func(m *roleRig) { m.c.Position = 2 })
	check("its turn belongs to an earlier schedule", 1, func(m *roleRig) { m.claimTurn = claimTurn{1, m.now} })
	check("the rule is off", 0, func(m *roleRig) { m.cfg.Off = RuleStagger })
}

func TestOnlyTheFirstSlaveHasLittleJitter(t *testing.T) {
	check := roleCheck(t, (*roleRig).drain, func(m *roleRig) bool {
		var greatest time.Duration
		for range 20 {
			m.claimTurn = claimTurn{}
			m.tickSlave()
			greatest = max(greatest, (m.claimTurn.ownTurnAt-m.now)%m.timers.Slot)
		}
		return greatest < m.timers.Slot/20
	})

	check("it is the first", true, nil)
	check("it is the second", false, func(m *roleRig) { m.b.Position = 1 })
}

func TestOnlyEligibleSlavesInContactRankAhead(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.c.Position = 1 }, (*roleRig).countPeersAhead)

	check("a slave has a better position", 1, nil)
	check("it receives nothing", 0, func(m *roleRig) { m.deafen(m.c) })
	check("it is drained", 0, (*roleRig).drainPeers)
	check("it is the master to be replaced", 0, func(m *roleRig) { m.followed.Instance = m.c.Instance })
	check("another is sure of its copy", 2, func(m *roleRig) { m.b.Flags |= heartbeat.FlagSure })
	check("it may not know yet that its copy is sure too", 1, func(m *roleRig) {
		m.syncReplication = true
		m.inSyncUntil = m.now
		m.seeDeath()
	})
}

func TestJoinedInstanceLeavesTheFirstElectionToTheMachineOfInit(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useQuorum()
		m.cfg.Founding = FoundWithAll
		m.founders = &Founders{}
	}, func(m *roleRig) heartbeat.State {
		m.takeTurn()
		return m.state
	})

	check("the election is the first", heartbeat.StateSlave, func(m *roleRig) { m.disk.Reigned = 0 })
	check("there has been a master", heartbeat.StateClaiming, nil)
}

// missingCandidateText lets this slave take its turn after a long time without a master. It returns the explanation
// for the operator, without the remedy.
func (m *roleRig) missingCandidateText() string {
	m.noMasterSince -= 2 * rigDown
	m.takeTurn()
	text, _, _ := strings.Cut(m.event(EventNoCandidate).Detail, ":")
	return text
}

func TestSlaveThatMustWaitForEverCallsForAnOperator(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.syncReplication = true
		m.cfg.PromoteWait = -1
	}, (*roleRig).missingCandidateText)

	check("no copy is sure", "no instance surely holds all that was acknowledged", nil)
	check("a peer's copy is sure", "", func(m *roleRig) { m.b.Flags |= heartbeat.FlagSure })
	check("its wait is limited", "", func(m *roleRig) {
		m.cfg.PromoteWait = time.Minute
		m.backoffUntil = m.now
	})
}

func TestSlaveExplainsOnceWhyNoInstanceBecomesMaster(t *testing.T) {
	const allDrained, other = "all instances are drained", "no instance may become master"
	check := roleCheck(t, func(m *roleRig) {
		m.drain()
		m.drainPeers()
	}, (*roleRig).missingCandidateText)

	check("all are drained", allDrained, nil)
	check("it has explained that before", "", func(m *roleRig) { m.missingCandidateText() })
	check("a peer may become master", "", func(m *roleRig) { m.b.Flags = heartbeat.FlagCandidate })
	check("that peer is silent", allDrained, func(m *roleRig) {
		m.b.Flags = heartbeat.FlagCandidate
		m.mute(m.b)
	})
	check("a peer is no candidate", allDrained, func(m *roleRig) { m.b.Flags = 0 })
	check("a peer is paused instead", other, func(m *roleRig) {
		m.b.Flags = heartbeat.FlagCandidate | heartbeat.FlagPaused
	})
	check("this instance is unhealthy instead", other, func(m *roleRig) {
		m.resume()
		m.handleHealth(false)
	})
	check("the cluster awaits its members", "", func(m *roleRig) {
		m.cfg.Founding = FoundNever
		m.disk.Reigned = 0
	})
	check("it awaits a restored cache", "this instance has no copy of the cache yet", (*roleRig).joinRestoredCluster)
}

func TestClaimScheduleBeginsWhenTheMasterIsFoundGone(t *testing.T) {
	type schedule struct{ wait, slot time.Duration }
	const slot = rigDelay / 5
	check := roleCheck(t, nil, func(m *roleRig) schedule {
		base, slot := m.claimSchedule()
		return schedule{base - m.now, slot}
	})

	check("the master may yet fall silent", schedule{rigDown, slot}, (*roleRig).follow)
	check("the master is dead", schedule{0, slot / 2}, (*roleRig).seeDeath)
	check("the master has stepped down", schedule{0, slot}, (*roleRig).seeStepDown)
	check("the master's host refuses", schedule{0, slot}, (*roleRig).seeRefusal)
}

// waitForFirstTurn returns how long it is until the first slave may claim.
func (m *roleRig) waitForFirstTurn() time.Duration {
	base, _ := m.claimSchedule()
	return max(0, base-m.now)
}

func TestOtherSlavesWaitForTheNamedSuccessor(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.seeResignation(m.c.Instance, 10) }, (*roleRig).waitForFirstTurn)

	check("a successor was named", rigBackoff, nil)
	check("none was named", 0, func(m *roleRig) { m.seeResignation(heartbeat.InstanceID{}, 10) })
	check("a later term has ended since", 0, func(m *roleRig) { m.followed.Epoch = 6 })
	check("the rule is off", 0, func(m *roleRig) { m.cfg.Off = RuleHeir })
}

func TestListeningEndsEarlyOnlyWithTheDeathOfAMasterThatWasHeard(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.listenForMaster(rigDown + rigDelay)
		m.now += rigDelay
		m.hear(m.b)
	}, (*roleRig).waitForFirstTurn)

	check("that master has died", 0, (*roleRig).seeDeath)
	check("that master has stepped down", rigDown, (*roleRig).seeStepDown)
	check("the dead master was forgotten", rigDown, func(m *roleRig) {
		m.seeDeath()
		m.peers = []*peer{m.c}
	})
}

func TestSlaveClaimsOnlyOnceItsOwnVoteIsFree(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useQuorum()
		m.promise = promise{to: m.b.Instance, until: m.now + rigDown}
	}, (*roleRig).waitForFirstTurn)

	check("a peer has the vote", rigDown, nil)
	check("it has the vote itself", 0, func(m *roleRig) { m.promise.to = m.cfg.Self })
	check("that peer has died", 0, (*roleRig).seeDeath)
	check("the rule is off", 0, func(m *roleRig) { m.cfg.Off = RulePromise })
}

func TestNewInstanceReportsOnceThatItWaitsForItsPeers(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.cfg.AloneWait = time.Minute
		m.cfg.Acquainted = true
		m.startedAt = m.now - rigDown
		m.lastReceivedAt = 0
	}, func(m *roleRig) string {
		m.claimSchedule()
		return m.eventTypes()
	})

	check("no packet has arrived", "alone", nil)
	check("it has reported that before", "", func(m *roleRig) { m.claimSchedule() })
	check("it still listens", "", func(m *roleRig) { m.listenForMaster(rigDelay) })
	check("the wait is over", "", func(m *roleRig) { m.now += time.Minute })
	check("it may not found the cluster anyway", "", func(m *roleRig) {
		m.cfg.Founding = FoundNever
		m.disk.Reigned = 0
	})
	check("a new cluster lacks a voter", "no-majority", func(m *roleRig) {
		m.useQuorum()
		m.voters.Epoch = 0
		m.disk.Reigned = 0
		m.hear(m.b)
		m.mute(m.c)
	})
}

func TestConfiguredVotersLimitTheCandidatesOnlyWithAQuorum(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.cfg.Voters = []heartbeat.NodeID{m.b.Node} }, (*roleRig).isCandidate)

	check("there is no quorum", true, nil)
	check("there is a quorum", false, (*roleRig).useQuorum)
}

func TestFailedSavePausesAnInstanceOnlyWithAQuorum(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.disk.saveFailed = true }, (*roleRig).whyPaused)

	check("there is no quorum", "", nil)
	check("there is a quorum", "its state cannot be stored", (*roleRig).useQuorum)
}

func TestRemovedInstanceIsPausedOnlyAfterItsTerm(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.cfg.Members.Removals = []Removal{{Member: m.ownMachineID(), Final: true}}
	}, (*roleRig).whyPaused)

	check("it is a slave", removedMessage, nil)
	check("it is master", "", (*roleRig).lead)
}

func TestStoppingVoterIsPausedUnlessItIsMasterOrHasTheOnlyWholeCopy(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.useQuorum()
		m.beginStop(CauseStop)
	}, func(m *roleRig) bool { return m.whyPaused() == "it is shutting down" })
	loseSeat := func(m *roleRig) { m.voters.Seats[0].Node = [4]byte{'d'} }

	check("it offers its seat", true, nil)
	check("a spare has taken its seat", true, loseSeat)
	check("it has a seat that it cannot offer", true, func(m *roleRig) { m.offersSeat = false })
	check("it has had no seat", false, func(m *roleRig) {
		loseSeat(m)
		m.offersSeat = false
	})
	check("it is master", false, (*roleRig).lead)
	check("it has the only whole copy", false, (*roleRig).stopWithOnlyWholeCopy)
}

func TestInstanceOutsideTheClusterMayNotClaim(t *testing.T) {
	check := roleCheck(t, nil, (*roleRig).mayClaim)

	check("it is a member", true, nil)
	check("the voters regard it as a stranger", false, (*roleRig).meetOtherVoters)
	check("it awaits a restored cache", false, (*roleRig).joinRestoredCluster)
}

// answerClaim handles a claim of c, and describes the packets that this instance sends in return.
func (m *roleRig) answerClaim() string {
	m.handleClaim(m.c, &m.c.Packet)

	var receivers []string
	for _, message := range m.out.Send {
		if message.Everyone {
			receivers = append(receivers, "to all")
		} else {
			receivers = append(receivers, "to the claimer")
		}
	}
	return strings.Join(receivers, ", ")
}

// claimsAfterRefusal makes c claim because the host of b has refused a connection.
func (m *roleRig) claimsAfterRefusal() {
	m.c.Flags |= heartbeat.FlagRefused
	m.c.Master = m.followed.Sighting
}

func TestMasterObjectsToAClaimWithOneHeartbeat(t *testing.T) {
	check := roleCheck(t, (*roleRig).lead, (*roleRig).answerClaim)

	check("the claim follows a silence", "to all", nil)
	check("the claim follows a refusal", "to the claimer", (*roleRig).claimsAfterRefusal)
	check("the rule is off", "", func(m *roleRig) { m.cfg.Off = RuleObject })
}

func TestSlaveObjectsToAClaimIfItKnowsThatTheMasterIsAlive(t *testing.T) {
	check := roleCheck(t, (*roleRig).follow, (*roleRig).answerClaim)

	check("the claim follows a silence", "to all", nil)
	check("the claim follows a refusal", "", (*roleRig).claimsAfterRefusal)
	check("it follows a refusal, but the stream is open", "to the claimer", func(m *roleRig) {
		m.claimsAfterRefusal()
		m.b.streamOpen = true
	})
	check("the claimer is that master", "", func(m *roleRig) { m.followed.Instance = m.c.Instance })
	check("the rule is off", "", func(m *roleRig) { m.cfg.Off = RuleRelay })
}

func TestSlaveWaitsOnlyForAClaimThatMaySucceed(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.c.claimAttempts = 1 }, func(m *roleRig) bool {
		m.handleClaim(m.c, &m.c.Packet)
		return m.c.backoffUntil > m.now
	})
	cannotGetVotes := func(m *roleRig) {
		m.useQuorum()
		m.deafen(m.c)
	}

	check("there is no master", true, nil)
	check("the claimer can receive its votes", true, (*roleRig).useQuorum)
	check("the master has just sent a heartbeat", false, (*roleRig).follow)
	check("a refused connection has misled the claimer", false, func(m *roleRig) {
		m.follow()
		m.claimsAfterRefusal()
		m.b.streamOpen = true
	})
	check("the claimer receives nothing, and needs no votes", true, func(m *roleRig) { m.deafen(m.c) })
	check("the claimer cannot receive its votes", false, cannotGetVotes)
	check("it cannot receive its votes, and that rule is off", true, func(m *roleRig) {
		cannotGetVotes(m)
		m.cfg.Off = RuleConfirmed
	})
	check("the claimer has failed before", false, func(m *roleRig) { m.c.claimAttempts = 2 })
	check("it has failed before, and that rule is off", true, func(m *roleRig) {
		m.c.claimAttempts = 2
		m.cfg.Off = RuleFailedClaim
	})
}

func TestClaimerRanksAsSuccessorOnlyIfTheResignationNamesIt(t *testing.T) {
	check := roleCheck(t, nil, func(m *roleRig) bool { return claimOrderOf(&m.c.Packet).isNamedSuccessor })

	check("it names the sender", true, func(m *roleRig) { m.c.Resigned.Heir = m.c.Instance })
	check("it names another peer", false, func(m *roleRig) { m.c.Resigned.Heir = m.b.Instance })
}
