package election

import (
	"math"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

func TestTermRecordsWhetherItWasWonInIsolation(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"packets have arrived", false, unchanged},
		{"no packet has arrived", true, func(r *rig) { r.lastReceivedAt = 0 }},
		{"the interface has no carrier", true, func(r *rig) { r.noCarrier = true }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.campaign(claimAfterSilence)
			c.vary(r)

			r.beginTerm()
			c.check(t, "won in isolation", r.term.wonInIsolation)
		})
	}
}

// Each result has the form "state: events".
func TestWinnerStartsItsWorkOnlyWithALeaseAndANetwork(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"it has both", "master: state promoted", unchanged},
		{"its lease has run out", "slave: state", func(r *rig) { r.now += r.timers.Lease }},
		{"both peers fell silent", "slave: isolated state", func(r *rig) { r.silence(r.b, r.c) }},

		// A stop ends a term that is opening, unless the peers need this copy. Then the handover begins, and waits.
		{"it is being stopped with the only whole copy", "master: state promoted handover handover",
			(*rig).stopWithOnlyWholeCopy},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.winWithAllVotes()
			c.vary(r)
			r.clearOutput()

			r.startWork()
			c.check(t, "state and events", r.state.String()+": "+r.eventTypes())
		})
	}
}

// mayWorkUntil is the end of the right to work (the guard) that the caller was last given. Once that has passed, the
// term ends even if the lease is still valid.
func TestTermEndsWithTheGuardThatTheCallerHasSeen(t *testing.T) {
	for _, c := range []rigCase[heartbeat.State]{
		{"the guard is open", heartbeat.StateMaster, unchanged},
		{"the guard has closed before the lease", heartbeat.StateStopping, func(r *rig) { r.mayWorkUntil = r.now }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.leadWithAllVotes()
			c.vary(r)

			r.stepDownIfLeaseExpired()
			c.check(t, "state", r.state)
		})
	}
}

// The master gets votes for a heartbeat at sentAt, and sends another one interval later, which nobody has answered.
func TestLeaseCountsFromTheLastHeartbeatThatHasTheVotesItNeeds(t *testing.T) {
	const sentAt = time.Hour
	const lease = rigPeerTimeout * 4 / 5

	for _, c := range []rigCase[time.Duration]{
		{"no votes are needed", sentAt + rigDelay + lease, unchanged},
		{"the latest heartbeat has no votes yet", sentAt + lease, (*rig).useQuorum},
		{"rule.Lease is off", sentAt + rigDelay + rigPeerTimeout*11/10, func(r *rig) { r.cfg.Off = rule.Lease }},
		{"rule.Guard is off", math.MaxInt64, func(r *rig) { r.cfg.Off = rule.Guard }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)

			r.leadWithAllVotes()
			r.now += rigDelay
			r.sendEverywhere(heartbeat.KindHeartbeat)
			c.check(t, "end of the lease", r.leaseUntil())
		})
	}
}

// The master of the epoch 5 learns of a term with the epoch 6, so it needs the epoch 7. The result is 0 while it waits.
func TestMasterChoosesAGreaterEpochOnceItsVotersCanGrantIt(t *testing.T) {
	restartVoters := func(r *rig) {
		for _, p := range r.peers {
			p.Flags |= heartbeat.FlagEmbargo
			p.votedOnSeq = 0
		}
	}

	for _, c := range []rigCase[uint64]{
		{"the voters are ready", 7, unchanged},
		{"the voters have just started", 0, restartVoters},
		{"they have just started, but it is forced", 7, func(r *rig) {
			restartVoters(r)
			r.term.forced = true
		}},
		{"a peer has long received nothing", 7 + epochGapForDeafPeer, func(r *rig) {
			r.c.hearsNobody = true
			r.c.firstHeardAt -= rigPeerTimeout
		}},
		{"the rule is off", 0, func(r *rig) { r.cfg.Off = rule.ReEpoch }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			r.leadWithAllVotes()
			r.learnEpochs(&heartbeat.Packet{MaxEpoch: 6})
			c.vary(r)

			r.tickTerm()
			c.check(t, "next epoch", r.term.nextEpoch)
		})
	}
}

// The master raises its epoch from 5 to 6.
func TestMasterUsesAGreaterEpochOnlyOnceItIsStored(t *testing.T) {
	for _, c := range []rigCase[uint64]{
		{"the write is under way", 5, unchanged},
		{"the write is done", 6, (*rig).storeState},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.leadWithAllVotes()
			r.raiseTermEpoch()
			c.vary(r)

			r.tickTerm()
			c.check(t, "requested epoch", r.requestedEpoch())
		})
	}
}

// A forced master needs no votes. Once it has those of a majority, it depends on them like any other.
func TestForcedMasterBecomesNormalOnceItWorksWithAMajority(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a majority votes for it", true, unchanged},
		{"its work has not started", false, func(r *rig) { r.mayWorkUntil = 0 }},
		{"other voters regard it as a stranger", false, (*rig).meetOtherVoters},
		{"the rule is off", false, func(r *rig) { r.cfg.Off = rule.Forced }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.useQuorum()
			r.leadWithAllVotes()
			r.term.forced = true
			c.vary(r)

			r.endForcedTerm()
			c.check(t, "needs votes", r.needsVotes())
		})
	}
}

func TestDemotedMasterBecomesASlaveOnlyAfterItsWorkHasStopped(t *testing.T) {
	for _, c := range []rigCase[heartbeat.State]{
		{"it works", heartbeat.StateStopping, unchanged},
		{"its work has not started", heartbeat.StateSlave, (*rig).winWithAllVotes},
		{"the rule is off", heartbeat.StateSlave, func(r *rig) { r.cfg.Off = rule.StopFirst }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.leadWithAllVotes()
			c.vary(r)

			r.loseMastership(CauseLease, "the lease ran out", heartbeat.InstanceID{})
			c.check(t, "state", r.state)
		})
	}
}

func TestDemotionReportsHowLongAgoTheRightToWorkEnded(t *testing.T) {
	for _, c := range []rigCase[time.Duration]{
		{"the guard is still open", 0, unchanged},
		{"the process was frozen", time.Minute, func(r *rig) { r.now = r.mayWorkUntil + time.Minute }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.leadWithAllVotes()
			c.vary(r)
			r.clearOutput()

			r.loseMastership(CauseLease, "the lease ran out", heartbeat.InstanceID{})
			c.check(t, "time since the end", r.event(EventLost).Ago)
		})
	}
}
