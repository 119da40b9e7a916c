package election

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// takeTurn lets this slave compute its turn to claim, and lets the time pass until then.
func (r *rig) takeTurn() {
	r.tickSlave()
	if r.claimTurn.ownTurnAt > r.now {
		r.now = r.claimTurn.ownTurnAt
		r.tickSlave()
	}
}

// drainPeers makes all peers report that they are drained.
func (r *rig) drainPeers() {
	for _, p := range r.peers {
		p.Flags |= heartbeat.FlagDrained
	}
}

func TestNewInstanceListensForItsWholeTime(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"time is left", true, func(r *rig) { r.listenForMaster(rigPeerTimeout) }},
		{"the time is up", false, unchanged},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.state = heartbeat.StateListening
			c.vary(r)

			r.tickSlave()
			c.check(t, "listens", r.state == heartbeat.StateListening)
		})
	}
}

// The master's host refuses a connection, so this slave claims, which is the event "state". The event "master" reports
// that the master is gone.
func TestSuspectedMasterIsReportedGoneOnlyAfterItsTimeout(t *testing.T) {
	type takeover struct {
		events string
		cause  Cause
	}

	for _, c := range []rigCase[takeover]{
		{"it has not timed out", takeover{"state", CauseRefusal}, unchanged},
		{"it has timed out", takeover{"master state", CauseSilence}, func(r *rig) {
			r.followed.heardAt -= rigPeerTimeout
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.seeRefusal()
			c.vary(r)
			r.clearOutput()

			r.takeTurn()
			c.check(t, "events and cause", takeover{r.eventTypes(), r.event(EventState).Cause})
		})
	}
}

// This slave lacks the last record, so its settings would make it wait for an operator. But the master has resigned in
// its favour.
func TestNamedSuccessorDoesNotWaitForAnOperator(t *testing.T) {
	r := logRig(t) // All logs end at record 10.
	r.syncReplication = true
	r.cfg.PromoteWait = waitForOperator
	r.seeResignationFor(r.cfg.Self, rigRecord(11))
	r.noMasterSince -= 2 * rigPeerTimeout
	r.clearOutput()

	r.tickSlave()
	if got := r.eventTypes(); r.state != heartbeat.StateClaiming || got != "state" {
		t.Errorf("the state is %v with the events %q, want a claim and no other event", r.state, got)
	}
}

// Slaves claim one slot of time apart. A peer with a position goes before this slave, which has none.
func TestSlaveTakesTheSlotOfItsRank(t *testing.T) {
	for _, c := range []rigCase[int]{
		{"one peer goes first", 1, unchanged},
		{"two peers go first", 2, func(r *rig) { r.c.Position = 2 }},
		{"its turn belongs to an earlier schedule", 1, func(r *rig) { r.claimTurn = claimTurn{1, r.now} }},
		{"the rule is off", 0, func(r *rig) { r.cfg.Off = rule.Stagger }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.b.Position = 1
			c.vary(r)

			r.tickSlave()
			c.check(t, "slot", int((r.claimTurn.ownTurnAt-r.now)/r.timers.Slot))
		})
	}
}

// The jitter is the part of a slave's wait that exceeds whole slots. The slave is drained, so that it never claims.
func TestOnlyTheFirstSlaveHasLittleJitter(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it is the first", true, unchanged},
		{"it is the second", false, func(r *rig) { r.b.Position = 1 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.drain()
			c.vary(r)

			var greatest time.Duration
			for range 20 {
				r.claimTurn = claimTurn{}
				r.tickSlave()
				greatest = max(greatest, (r.claimTurn.ownTurnAt-r.now)%r.timers.Slot)
			}
			c.check(t, "has little jitter", greatest < r.timers.Slot/20)
		})
	}
}

func TestOnlyEligibleSlavesInContactRankAhead(t *testing.T) {
	for _, c := range []rigCase[int]{
		{"a slave has a better position", 1, unchanged},
		{"it receives nothing", 0, func(r *rig) { r.deafen(r.c) }},
		{"it is drained", 0, (*rig).drainPeers},
		{"it is the master to be replaced", 0, func(r *rig) { r.followed.Instance = r.c.Instance }},
		{"another is sure of its copy", 2, func(r *rig) { r.b.Flags |= heartbeat.FlagSure }},
		{"it may not know yet that its copy is sure too", 1, func(r *rig) {
			r.syncReplication = true
			r.inSyncUntil = r.now
			r.seeDeath()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.c.Position = 1
			c.vary(r)

			c.check(t, "peers ahead", r.countPeersAhead())
		})
	}
}

// The machine on which `interlok-ha init` was run has the service's files. So an instance that has joined later does
// not claim at its first turn.
func TestJoinedInstanceLeavesTheFirstElectionToTheMachineOfInit(t *testing.T) {
	for _, c := range []rigCase[heartbeat.State]{
		{"the election is the first", heartbeat.StateSlave, func(r *rig) { r.disk.Reigned = 0 }},
		{"there has been a master", heartbeat.StateClaiming, unchanged},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			r.cfg.Founding = FoundWithAll
			r.founders = &Founders{}
			c.vary(r)

			r.takeTurn()
			c.check(t, "state", r.state)
		})
	}
}

// missingCandidateText lets this slave take its turn after a long time without a master. It returns the explanation
// for the operator, without the remedy.
func (r *rig) missingCandidateText() string {
	r.noMasterSince -= 2 * rigPeerTimeout
	r.takeTurn()
	text, _, _ := strings.Cut(r.event(EventNoCandidate).Detail, ":")
	return text
}

// The master of a synchronous cache is gone, and this slave may lack records. The result is its message to the
// operator.
func TestSlaveThatMustWaitForEverCallsForAnOperator(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"no copy is sure", "no instance surely holds all that was acknowledged", unchanged},
		{"a peer's copy is sure", "", func(r *rig) { r.b.Flags |= heartbeat.FlagSure }},
		{"its wait is limited", "", func(r *rig) {
			r.cfg.PromoteWait = time.Minute
			r.backoffUntil = r.now
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.syncReplication = true
			r.cfg.PromoteWait = waitForOperator
			c.vary(r)
			r.clearOutput()

			c.check(t, "missing candidate text", r.missingCandidateText())
		})
	}
}

// All instances are drained, and there has long been no master. The result is the message to the operator, if any.
func TestSlaveExplainsOnceWhyNoInstanceBecomesMaster(t *testing.T) {
	const allDrained, other = "all instances are drained", "no instance may become master"

	for _, c := range []rigCase[string]{
		{"all are drained", allDrained, unchanged},
		{"it has explained that before", "", func(r *rig) { r.missingCandidateText() }},
		{"a peer may become master", "", func(r *rig) { r.b.Flags = heartbeat.FlagCandidate }},
		{"that peer is silent", allDrained, func(r *rig) {
			r.b.Flags = heartbeat.FlagCandidate
			r.silence(r.b)
		}},
		{"a peer is no candidate", allDrained, func(r *rig) { r.b.Flags = 0 }},
		{"a peer is paused instead", other, func(r *rig) {
			r.b.Flags = heartbeat.FlagCandidate | heartbeat.FlagPaused
		}},
		{"this instance is unhealthy instead", other, func(r *rig) {
			r.resume()
			r.handleHealth(checkFails)
		}},
		{"the cluster awaits its members", "", func(r *rig) {
			r.cfg.Founding = FoundNever
			r.disk.Reigned = 0
		}},
		{"it awaits a restored cache", "this instance has no copy of the cache yet", (*rig).joinRestoredCluster},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.drain()
			r.drainPeers()
			c.vary(r)
			r.clearOutput()

			c.check(t, "missing candidate text", r.missingCandidateText())
		})
	}
}

// The first slave may claim after the wait, and each further one a slot later.
func TestClaimScheduleBeginsWhenTheMasterIsFoundGone(t *testing.T) {
	type schedule struct{ wait, slot time.Duration }
	const slot = rigDelay / 5

	for _, c := range []rigCase[schedule]{
		{"the master may yet fall silent", schedule{rigPeerTimeout, slot}, func(r *rig) { r.follow(r.b) }},
		{"the master is dead", schedule{0, slot / 2}, (*rig).seeDeath},
		{"the master has stepped down", schedule{0, slot}, (*rig).seeStepDown},
		{"the master's host refuses", schedule{0, slot}, (*rig).seeRefusal},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)

			base, slot := r.claimSchedule()
			c.check(t, "schedule", schedule{base - r.now, slot})
		})
	}
}

// waitForFirstTurn returns how long it is until the first slave may claim.
func (r *rig) waitForFirstTurn() time.Duration {
	base, _ := r.claimSchedule()
	return max(0, base-r.now)
}

func TestOtherSlavesWaitForTheNamedSuccessor(t *testing.T) {
	for _, c := range []rigCase[time.Duration]{
		{"a successor was named", rigBackoff, unchanged},
		{"none was named", 0, func(r *rig) { r.seeResignationFor(heartbeat.InstanceID{}, rigRecord(10)) }},
		{"a later term has ended since", 0, func(r *rig) { r.followed.Epoch = r.lastTerm + 1 }},
		{"the rule is off", 0, func(r *rig) { r.cfg.Off = rule.Heir }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.seeResignationFor(r.c.Instance, rigRecord(10))
			c.vary(r)

			c.check(t, "wait for first turn", r.waitForFirstTurn())
		})
	}
}

// This instance still has to listen for a master for one timeout before it may claim. It has heard the master b
// meanwhile.
func TestListeningEndsEarlyOnlyWithTheDeathOfAMasterThatWasHeard(t *testing.T) {
	for _, c := range []rigCase[time.Duration]{
		{"that master has died", 0, (*rig).seeDeath},
		{"that master has stepped down", rigPeerTimeout, (*rig).seeStepDown},
		{"the dead master was forgotten", rigPeerTimeout, func(r *rig) {
			r.seeDeath()
			r.peers = []*peer{r.c}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.listenForMaster(rigPeerTimeout + rigDelay)
			r.now += rigDelay
			r.renewContact(r.b)
			c.vary(r)

			c.check(t, "wait for first turn", r.waitForFirstTurn())
		})
	}
}

func TestSlaveClaimsOnlyOnceItsOwnVoteIsFree(t *testing.T) {
	for _, c := range []rigCase[time.Duration]{
		{"a peer has the vote", rigPeerTimeout, unchanged},
		{"it has the vote itself", 0, func(r *rig) { r.promise.to = r.cfg.Self }},
		{"that peer has died", 0, (*rig).seeDeath},
		{"the rule is off", 0, func(r *rig) { r.cfg.Off = rule.Promise }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			r.promise = promise{to: r.b.Instance, until: r.now + rigPeerTimeout}
			c.vary(r)

			c.check(t, "wait for first turn", r.waitForFirstTurn())
		})
	}
}

// This instance expects peers, and has received no packet since its start. It waits up to a minute for them.
func TestNewInstanceReportsOnceThatItWaitsForItsPeers(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"no packet has arrived", "alone", unchanged},
		{"it has reported that before", "", func(r *rig) { r.claimSchedule() }},
		{"it still listens", "", func(r *rig) { r.listenForMaster(rigDelay) }},
		{"the wait is over", "", func(r *rig) { r.now += time.Minute }},
		{"it may not found the cluster anyway", "", func(r *rig) {
			r.cfg.Founding = FoundNever
			r.disk.Reigned = 0
		}},
		{"a new cluster lacks a voter", "no-majority", func(r *rig) {
			r.useQuorum()
			r.voters.Epoch = 0
			r.disk.Reigned = 0
			r.renewContact(r.b)
			r.silence(r.c)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.cfg.AloneWait = time.Minute
			r.cfg.Acquainted = true
			r.startedAt = r.now - rigPeerTimeout
			r.lastReceivedAt = 0
			c.vary(r)
			r.clearOutput()

			r.claimSchedule()
			c.check(t, "events", r.eventTypes())
		})
	}
}

// The settings name only b as a voter. The result says whether this instance may become master.
func TestConfiguredVotersLimitTheCandidatesOnlyWithAQuorum(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"there is no quorum", true, unchanged},
		{"there is a quorum", false, (*rig).useQuorum},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.cfg.Voters = []heartbeat.NodeID{r.b.Node}
			c.vary(r)

			c.check(t, "is candidate", r.isCandidate())
		})
	}
}

// A paused instance may not become master. With a quorum, it would have to store its claim.
func TestFailedSavePausesAnInstanceOnlyWithAQuorum(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"there is no quorum", "", unchanged},
		{"there is a quorum", "its state cannot be stored", (*rig).useQuorum},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.disk.saveFailed = true
			c.vary(r)

			c.check(t, "why paused", r.whyPaused())
		})
	}
}

func TestRemovedInstanceIsPausedOnlyAfterItsTerm(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"it is a slave", removedMessage, unchanged},
		{"it is master", "", (*rig).leadWithAllVotes},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.cfg.Members.Removals = []Removal{{Member: r.ownMachineID(), Final: true}}
			c.vary(r)

			c.check(t, "why paused", r.whyPaused())
		})
	}
}

// This voter is being stopped, and offers its seat to a spare. A paused instance may not become master.
func TestStoppingVoterIsPausedUnlessItIsMasterOrHasTheOnlyWholeCopy(t *testing.T) {
	loseSeat := func(r *rig) { r.voters.Seats[0].Node = [4]byte{'d'} }

	for _, c := range []rigCase[bool]{
		{"it offers its seat", true, unchanged},
		{"a spare has taken its seat", true, loseSeat},
		{"it has a seat that it cannot offer", true, func(r *rig) { r.offersSeat = false }},
		{"it has had no seat", false, func(r *rig) {
			loseSeat(r)
			r.offersSeat = false
		}},
		{"it is master", false, (*rig).leadWithAllVotes},
		{"it has the only whole copy", false, (*rig).stopWithOnlyWholeCopy},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			r.beginStop(CauseStop)
			c.vary(r)

			c.check(t, "is paused", r.whyPaused() == "it is shutting down")
		})
	}
}

func TestInstanceOutsideTheClusterMayNotClaim(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it is a member", true, unchanged},
		{"the voters regard it as a stranger", false, (*rig).meetOtherVoters},
		{"it awaits a restored cache", false, (*rig).joinRestoredCluster},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)

			c.check(t, "may claim", r.mayClaim())
		})
	}
}

// answerClaim handles a claim of c, and describes the packets that this instance sends in return.
func (r *rig) answerClaim() string {
	r.handleClaim(r.c, &r.c.Packet)

	var receivers []string
	for _, message := range r.out.Send {
		if message.Everyone {
			receivers = append(receivers, "to all")
		} else {
			receivers = append(receivers, "to the claimer")
		}
	}
	return strings.Join(receivers, ", ")
}

// claimsAfterRefusal makes c claim because the host of b has refused a connection.
func (r *rig) claimsAfterRefusal() {
	r.c.Flags |= heartbeat.FlagRefused
	r.c.Master = r.followed.Sighting
}

// The peer c claims, after a silence of the master or after a refused connection. The result says where the master's
// heartbeat goes.
func TestMasterObjectsToAClaimWithOneHeartbeat(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the claim follows a silence", "to all", unchanged},
		{"the claim follows a refusal", "to the claimer", (*rig).claimsAfterRefusal},
		{"the rule is off", "", func(r *rig) { r.cfg.Off = rule.Object }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.leadWithAllVotes()
			c.vary(r)
			r.clearOutput()

			c.check(t, "answer", r.answerClaim())
		})
	}
}

// The peer c claims against the master b, and the result says where this slave's objection goes. After a refused
// connection, an earlier heartbeat proves nothing, but an open stream of the cache does.
func TestSlaveObjectsToAClaimIfItKnowsThatTheMasterIsAlive(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the claim follows a silence", "to all", unchanged},
		{"the claim follows a refusal", "", (*rig).claimsAfterRefusal},
		{"it follows a refusal, but the stream is open", "to the claimer", func(r *rig) {
			r.claimsAfterRefusal()
			r.b.streamOpen = true
		}},
		{"the claimer is that master", "", func(r *rig) { r.followed.Instance = r.c.Instance }},
		{"the rule is off", "", func(r *rig) { r.cfg.Off = rule.Relay }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.follow(r.b)
			c.vary(r)
			r.clearOutput()

			c.check(t, "answer", r.answerClaim())
		})
	}
}

// The peer c claims for the first time. This slave postpones its own claim if c can win.
func TestSlaveWaitsOnlyForAClaimThatMaySucceed(t *testing.T) {
	cannotGetVotes := func(r *rig) {
		r.useQuorum()
		r.deafen(r.c)
	}

	for _, c := range []rigCase[bool]{
		{"there is no master", true, unchanged},
		{"the claimer can receive its votes", true, (*rig).useQuorum},
		{"the master has just sent a heartbeat", false, func(r *rig) { r.follow(r.b) }},
		{"a refused connection has misled the claimer", false, func(r *rig) {
			r.follow(r.b)
			r.claimsAfterRefusal()
			r.b.streamOpen = true
		}},
		{"the claimer receives nothing, and needs no votes", true, func(r *rig) { r.deafen(r.c) }},
		{"the claimer cannot receive its votes", false, cannotGetVotes},
		{"it cannot receive its votes, and that rule is off", true, func(r *rig) {
			cannotGetVotes(r)
			r.cfg.Off = rule.Confirmed
		}},
		{"the claimer has failed before", false, func(r *rig) { r.c.claimAttempts = 2 }},
		{"it has failed before, and that rule is off", true, func(r *rig) {
			r.c.claimAttempts = 2
			r.cfg.Off = rule.FailedClaim
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.c.claimAttempts = 1
			c.vary(r)

			r.handleClaim(r.c, &r.c.Packet)
			c.check(t, "waits for c", r.c.backoffUntil > r.now)
		})
	}
}

func TestClaimerRanksAsSuccessorOnlyIfTheResignationNamesIt(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it names the sender", true, func(r *rig) { r.c.Resigned.Heir = r.c.Instance }},
		{"it names another peer", false, func(r *rig) { r.c.Resigned.Heir = r.b.Instance }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)

			c.check(t, "is named successor", claimOrderOf(&r.c.Packet).isNamedSuccessor)
		})
	}
}

// PROTOCOL.md §5 lists the criteria, of which each overrules the later ones.
func TestClaimsAndMastersAreOrderedByTheirFirstDifference(t *testing.T) {
	one, two := heartbeat.InstanceID{1}, heartbeat.InstanceID{2}
	for i, c := range []struct{ first, later claimOrder }{
		{
			claimOrder{isNamedSuccessor: true, instance: two},
			claimOrder{hasAllAckedPuts: true, position: 1, logLength: 9, instance: one},
		},
		{claimOrder{hasAllAckedPuts: true, instance: two}, claimOrder{position: 1, logLength: 9, instance: one}},
		{claimOrder{instance: two}, claimOrder{unfitness: 1, position: 1, logLength: 9, instance: one}},
		{claimOrder{position: 1, instance: two}, claimOrder{position: 2, logLength: 9, instance: one}},
		{claimOrder{position: 65535, instance: two}, claimOrder{position: 0, logLength: 9, instance: one}},
		{claimOrder{logLength: 9, instance: two}, claimOrder{logLength: 8, instance: one}},
		{claimOrder{instance: one}, claimOrder{instance: two}},
	} {
		t.Run(fmt.Sprint("claims=", i), func(t *testing.T) {
			if compareClaimOrder(c.first, c.later) >= 0 || compareClaimOrder(c.later, c.first) <= 0 ||
				compareClaimOrder(c.first, c.first) != 0 {
				t.Errorf("%d: %+v does not go before %+v", i, c.first, c.later)
			}
		})
	}

	for i, c := range []struct{ greater, lower masterRank }{
		{masterRank{epoch: 2, instance: one}, masterRank{epoch: 1, instance: two}},
		{masterRank{epoch: 2, instance: two}, masterRank{epoch: 2, instance: one}},
	} {
		t.Run(fmt.Sprint("masters=", i), func(t *testing.T) {
			if !c.greater.outranks(c.lower) || c.lower.outranks(c.greater) || c.lower.outranks(c.lower) {
				t.Errorf("%d: %+v does not outrank %+v", i, c.greater, c.lower)
			}
		})
	}
}
