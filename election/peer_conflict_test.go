package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

func TestMasterStepsDownForOneThatOutranksIt(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a greater epoch", false, unchanged},
		{"a lower epoch", true, func(r *rig) { r.c.Epoch = r.lastTerm - 1 }},
		{"the rule is off", true, withoutRule(rule.Yield)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			r.c.State = heartbeat.StateMaster
			r.c.Epoch = r.lastTerm + 1
			c.vary(r)

			r.handleMasterPacket(r.c)
			c.check(t, "stays master", r.state.Reigns())
		})
	}
}

// The second master c ranks lower, but has acknowledged no packet for 3 s, so it will not give way. This master does
// instead, unless c hears nobody while a slave still hears this one.
func TestMasterStepsDownForOneThatDoesNotReceiveItsPackets(t *testing.T) {
	deaf := func(r *rig) { r.c.hearsNobody = true }
	for _, c := range []rigCase[bool]{
		{"the other master receives only the slave's packets", false, unchanged},
		{"the other master receives nothing", true, deaf},
		{"it receives nothing, and no slave is in contact", false, withAll(deaf, withDepartedSlave)},
		{"it receives nothing, with that rule off", false, withAll(deaf, withoutRule(rule.Deaf))},
		{"its packets may be replays", true, func(r *rig) { r.c.hadTwoWayContact = false }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			r.c.State = heartbeat.StateMaster
			r.c.Epoch = r.lastTerm - 1
			r.c.conflictSince = r.now - 3*time.Second
			r.c.ackedPacketSentAt = r.now - 3*time.Second
			c.vary(r)

			r.handleMasterPacket(r.c)
			c.check(t, "stays master", r.state.Reigns())
		})
	}
}

// If two masters have used one epoch, the next epoch is recorded without a master, so that the survivor raises its own.
func TestEachRecordedEpochHasOneMaster(t *testing.T) {
	var unknown heartbeat.InstanceID
	first := heartbeat.InstanceID{1}
	second := heartbeat.InstanceID{2}
	type record struct {
		epoch  uint64
		master heartbeat.InstanceID
	}

	for _, c := range []struct {
		name               string
		before, seen, want record
	}{
		{"the same term", record{7, first}, record{7, first}, record{7, first}},
		{"a new epoch of the same master", record{7, first}, record{9, first}, record{9, first}},
		{"a new master", record{7, first}, record{9, second}, record{9, second}},
		{"the master was not known", record{7, unknown}, record{7, second}, record{7, second}},
		{"two masters in one epoch", record{7, first}, record{7, second}, record{8, unknown}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := slaveRig(t)
			r.disk.Reigned = c.before.epoch
			r.lastMaster = c.before.master

			r.recordTerm(c.seen.epoch, c.seen.master)
			if got := (record{r.disk.Reigned, r.lastMaster}); got != c.want {
				t.Errorf("the latest term = %v, want %v", got, c.want)
			}
		})
	}
}

// This instance has stored a vote for b in the epoch 8, and learns that c has won that epoch.
func TestStoredVoteForALoserIsReplacedByTheWinner(t *testing.T) {
	type outcome struct{ namesWinner, saved bool }
	for _, c := range []rigCase[outcome]{
		{"a vote for the loser", outcome{true, true}, unchanged},
		{"a vote for the winner", outcome{true, false}, func(r *rig) { r.disk.GrantedTo = r.c.Instance }},
		{"a vote in a later epoch", outcome{false, false}, func(r *rig) { r.disk.Granted = 9 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := slaveRig(t) // The last term had the epoch 7.
			r.disk.Granted = 8
			r.disk.GrantedTo = r.b.Instance
			c.vary(r)

			r.recordTerm(8, r.c.Instance)
			c.check(t, "names the winner, and is saved", outcome{r.disk.GrantedTo == r.c.Instance, r.disk.dirty})
		})
	}
}

func TestConflictLastsWhileTheOtherMasterIsHeardOrReported(t *testing.T) {
	heard := func(r *rig) { r.c.conflictSince = r.now }
	reported := func(r *rig) { r.rival.lastReportAt = r.now }

	for _, c := range []rigCase[bool]{
		{"no other master", false, unchanged},
		{"a master is heard", true, heard},
		{"that master has fallen silent", false, withAll(heard, withTimePassed(5*time.Second))},
		{"a master is reported", true, reported},
		{"the reports have ended", false, withAll(reported, withTimePassed(5*time.Second))},
	} {
		t.Run(c.name, func(t *testing.T) {
			// The clock has just started, so an unset time of 0 must not pass for a recent report.
			r := bootedRig(t)
			r.pass(time.Second)
			r.c = r.add("c")
			c.vary(r)
			c.check(t, "in conflict", r.inConflict())
		})
	}
}

func TestConflictIsForgottenWhenOneOfTheMastersIsGone(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"both are master", false, unchanged},
		{"the other one is silent", true, func(r *rig) { r.silenceFor(6*time.Second, r.c) }},
		{"this one has stepped down", true, withState(heartbeat.StateSlave)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			r.c.conflictSince = r.now
			c.vary(r)

			r.tickPeers()
			c.check(t, "forgotten", r.c.conflictSince == 0)
		})
	}
}

// Both peers have been silent for longer than their timeout. The result counts the reports of isolation.
func TestOnlyASlaveOrAnElectedMasterWithoutAQuorumDetectsIsolation(t *testing.T) {
	for _, c := range []rigCase[int]{
		{"an elected master", 1, unchanged},
		{"a slave", 1, withState(heartbeat.StateSlave)},
		{"a claimer", 0, withState(heartbeat.StateClaiming)},
		{"a forced master", 0, func(r *rig) { r.term.forced = true }},
		{"a master with a quorum", 0, (*rig).useQuorum},
		{"a master that is configured to continue", 0, func(r *rig) { r.cfg.Isolation = IsolationContinue }},
		{"an instance that is isolated already", 0, func(r *rig) { r.isolated = true }},
		{"the rule is off", 0, withoutRule(rule.Isolation)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			r.silenceFor(6*time.Second, r.b, r.c)
			c.vary(r)

			r.checkIsolation()
			c.check(t, "events", r.eventCount(EventIsolated))
		})
	}
}

// Without a quorum, a master whose peers all fall silent at once assumes that it is cut off itself. A silence with
// another explanation does not count.
func TestMasterStopsIfTwoPeersFallSilentTogetherAndNoneIsLeft(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"two silent peers", true, unchanged},
		{"a third peer is live", false, func(r *rig) { r.add("d") }},
		{"a third peer has just left", true, func(r *rig) { r.add("d").left = true }},
		{"a third peer has just died", true, func(r *rig) { r.add("d").provedDead = true }},
		{"one fell silent much earlier", false, func(r *rig) { r.silenceFor(6*time.Second, r.b) }},
		{"one has left", false, withDepartedSlave},
		{"one refuses connections", false, func(r *rig) { r.b.refusesConnections = true }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			r.silenceFor(6*time.Second, r.b, r.c)
			c.vary(r)

			r.checkIsolation()
			c.check(t, "stops", r.state == heartbeat.StateStopping)
		})
	}
}

// This master has the epoch 7, but won it while it heard no peer. It then ranks below a master of the epoch 6.
func TestElectionInIsolationLowersTheRank(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"elected in isolation", true, unchanged},
		{"elected in contact", false, func(r *rig) { r.term.wonInIsolation = false }},
		{"the rule is off", false, withoutRule(rule.Lone)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			r.term.wonInIsolation = true
			c.vary(r)

			earlier := masterRank{epoch: 6, instance: r.c.Instance}
			c.check(t, "an earlier master outranks it", earlier.outranks(r.ownRank()))
		})
	}
}

// A master that won while it heard no peer ranks below other masters, until a slave's packet names it as master.
func TestMasterElectedInIsolationRegainsItsRankWithAFollower(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a slave follows it", false, unchanged},
		{"a slave follows no master", true, func(r *rig) { r.b.Master = heartbeat.Sighting{} }},
		{"a claimer names it", true, func(r *rig) { r.b.State = heartbeat.StateClaiming }},
		{"a master names it", true, func(r *rig) { r.b.State = heartbeat.StateMaster }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			r.term.wonInIsolation = true
			r.b.Master = heartbeat.Sighting{Instance: r.cfg.Self, Epoch: 7, Seq: 1}
			c.vary(r)

			r.endIsolationIfFollowed(r.packetFrom(r.b))
			c.check(t, "counts as isolated", r.term.wonInIsolation)
		})
	}
}

// No packet has arrived since the start. The instance may delay its claim, to let its peers or the network come up.
func TestInstanceWithoutAnyPacketWaitsOnlyIfItExpectsAndNeedsPeers(t *testing.T) {
	solo := func(r *rig) { r.disk.Solo = true }
	for _, c := range []rigCase[bool]{
		{"it had peers before its restart", true, unchanged},
		{"it never had a peer", false, solo},
		{"peers are configured", true, withAll(solo, func(r *rig) { r.cfg.Acquainted = true })},
		{"it needs their votes", true, (*rig).useQuorum},
		{"its own vote is a majority", false, withAll((*rig).useQuorum, func(r *rig) { r.voters.Quorum = 1 })},
		{"the rule is off", false, withoutRule(rule.Alone)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := slaveRig(t)
			r.lastReceivedAt = 0
			c.vary(r)
			c.check(t, "waits", r.hearsTooFewPeers())
		})
	}
}

// Both other voters are silent, and the time to wait for peers after a start (AloneWait) is not over.
func TestOnlyANewClusterWaitsForMoreVoters(t *testing.T) {
	newCluster := func(r *rig) {
		r.voters.Epoch = 0
		r.disk.Reigned = 0
	}

	for _, c := range []rigCase[bool]{
		{"a new cluster", true, newCluster},
		{"a cluster that has had a master", false, unchanged},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := slaveRig(t)
			r.useQuorum()
			r.cfg.AloneWait = r.now + time.Minute
			r.silenceFor(6*time.Second, r.b, r.c)
			c.vary(r)
			c.check(t, "waits", r.hearsTooFewPeers())
		})
	}
}

// This master of the epoch 7 does not hear its rival of the epoch 9, but the slave b reports that rival twice.
func TestMasterStepsDownIfASlaveKeepsReportingOneThatOutranksIt(t *testing.T) {
	longPause := func(r *rig) {
		r.pass(5 * time.Second)
		r.renewContact(r.b)
	}

	for _, c := range []rigCase[bool]{
		{"a second report after 1 s", false, unchanged},
		{"a second report too soon", true, func(r *rig) { r.rival.since = r.now }},
		{"a second report after a long pause", true, longPause},
		{"the first report named another master", true, func(r *rig) { r.rival.id = r.c.Instance }},
		{"this master has the greater epoch", true, func(r *rig) { r.term.epoch = 10 }},
		{"the slave misses this master's packets", true, func(r *rig) { r.b.hasAcked = false }},
		{"there is a quorum", true, (*rig).useQuorum},
		{"the rule is off", true, withoutRule(rule.Shared)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			rival := heartbeat.Sighting{Instance: heartbeat.InstanceID{0x70}, Epoch: 9, Seq: 1}
			r.handleMasterSeenByPeer(r.b, rival)
			r.pass(time.Second)
			c.vary(r)

			rival.Seq++
			r.handleMasterSeenByPeer(r.b, rival)
			c.check(t, "stays master", r.state.Reigns())
		})
	}
}
