package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestMasterStepsDownForOneThatOutranksIt(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"a greater epoch", rigUnchanged, false},
		{"a lower epoch", func(r *peerRig) { r.other.Epoch = 6 }, true},
		{"the rule is off", rigWithout(RuleYield), true},
	} {
		r := masterPeerRig(t)
		r.other.State = heartbeat.StateMaster
		r.other.Epoch = 8
		c.vary(r)

		r.handleMasterPacket(r.other)
		c.check(t, "stays master", r.state.Reigns())
	}
}

func TestMasterStepsDownForOneThatDoesNotReceiveItsPackets(t *testing.T) {
	deaf := func(r *peerRig) { r.other.hearsNobody = true }
	for _, c := range []peerCase[bool]{
		{"the other master receives only the slave's packets", rigUnchanged, false},
		{"the other master receives nothing", deaf, true},
		{"it receives nothing, and no slave is in contact", rigWithAll(deaf, rigWithDepartedSlave), false},
		{"it receives nothing, with that rule off", rigWithAll(deaf, rigWithout(RuleDeaf)), false},
		{"its packets may be replays", func(r *peerRig) { r.other.hadTwoWayContact = false }, true},
	} {
		r := masterPeerRig(t)
		r.other.State = heartbeat.StateMaster
		r.other.Epoch = 6
		r.other.conflictSince = r.now - 3*time.Second
		r.other.ackedPacketSentAt = r.now - 3*time.Second
		c.vary(r)

		r.handleMasterPacket(r.other)
		c.check(t, "stays master", r.state.Reigns())
	}
}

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
		r := masterlessPeerRig(t)
		r.disk.Reigned = c.before.epoch
		r.lastMaster = c.before.master

		r.recordTerm(c.seen.epoch, c.seen.master)
		if got := (record{r.disk.Reigned, r.lastMaster}); got != c.want {
			t.Errorf("%s: the latest term = %v, want %v", c.name, got, c.want)
		}
	}
}

func TestStoredVoteForALoserIsReplacedByTheWinner(t *testing.T) {
	type outcome struct{ namesWinner, saved bool }
	for _, c := range []peerCase[outcome]{
		{"a vote for the loser", rigUnchanged, outcome{true, true}},
		{"a vote for the winner", func(r *peerRig) { r.disk.GrantedTo = r.other.Instance }, outcome{true, false}},
		{"a vote in a later epoch", func(r *peerRig) { r.disk.Granted = 9 }, outcome{false, false}},
	} {
		r := masterlessPeerRig(t)
		r.disk.Granted = 8
		r.disk.GrantedTo = r.slave.Instance
		c.vary(r)

		r.recordTerm(8, r.other.Instance)
		c.check(t, "names the winner, and is saved", outcome{r.disk.GrantedTo == r.other.Instance, r.disk.dirty})
	}
}

func TestConflictLastsWhileTheOtherMasterIsHeardOrReported(t *testing.T) {
	heard := func(r *peerRig) { r.other.conflictSince = r.now }
	reported := func(r *peerRig) { r.rival.lastReportAt = r.now }

	for _, c := range []peerCase[bool]{
		{"no other master", rigUnchanged, false},
		{"a master is heard", heard, true},
		{"that master has fallen silent", rigWithAll(heard, rigAfter(5*time.Second)), false},
		{"a master is reported", reported, true},
		{"the reports have ended", rigWithAll(reported, rigAfter(5*time.Second)), false},
	} {
		// The clock has just started, so an unset time of 0 must not pass for a recent report.
		r := bootedPeerRig(t)
		r.pass(time.Second)
		r.other = r.meet(0x90)
		c.vary(r)
		c.check(t, "in conflict", r.inConflict())
	}
}

func TestConflictIsForgottenWhenOneOfTheMastersIsGone(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"both are master", rigUnchanged, false},
		{"the other one is silent", func(r *peerRig) { r.silence(6*time.Second, r.other) }, true},
		{"this one has stepped down", rigInState(heartbeat.StateSlave), true},
	} {
		r := masterPeerRig(t)
		r.other.conflictSince = r.now
		c.vary(r)

		r.tickPeers()
		c.check(t, "forgotten", r.other.conflictSince == 0)
	}
}

func TestOnlyASlaveOrAnElectedMasterWithoutAQuorumDetectsIsolation(t *testing.T) {
	for _, c := range []peerCase[int]{
		{"an elected master", rigUnchanged, 1},
		{"a slave", rigInState(heartbeat.StateSlave), 1},
		{"a claimer", rigInState(heartbeat.StateClaiming), 0},
		{"a forced master", func(r *peerRig) { r.term.forced = true }, 0},
		{"a master with a quorum", rigWithQuorum, 0},
		{"a master that is configured to continue", func(r *peerRig) { r.cfg.Isolation = IsolationContinue }, 0},
		{"an instance that is isolated already", func(r *peerRig) { r.isolated = true }, 0},
		{"the rule is off", rigWithout(RuleIsolation), 0},
	} {
		r := masterPeerRig(t)
		r.silence(6*time.Second, r.slave, r.other)
		c.vary(r)

		r.checkIsolation()
		c.check(t, "events", r.eventCount(EventIsolated))
	}
}

func TestMasterStopsIfTwoPeersFallSilentTogetherAndNoneIsLeft(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"two silent peers", rigUnchanged, true},
		{"a third peer is live", func(r *peerRig) { r.meet(0x30) }, false},
		{"a third peer has just left", func(r *peerRig) { r.meet(0x30).left = true }, true},
		{"a third peer has just died", func(r *peerRig) { r.meet(0x30).provedDead = true }, true},
		{"one fell silent much earlier", func(r *peerRig) { r.silence(6*time.Second, r.slave) }, false},
		{"one has left", rigWithDepartedSlave, false},
		{"one refuses connections", func(r *peerRig) { r.slave.refusesConnections = true }, false},
	} {
		r := masterPeerRig(t)
		r.silence(6*time.Second, r.slave, r.other)
		c.vary(r)

		r.checkIsolation()
		c.check(t, "stops", r.state == heartbeat.StateStopping)
	}
}

func TestElectionInIsolationLowersTheRankIfAllPeersKnowThatRule(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"elected in isolation", rigUnchanged, true},
		{"elected in contact", func(r *peerRig) { r.term.wonInIsolation = false }, false},
		{"a peer runs the first release", rigWithFirstReleaseSlave, false},
		{"that peer has left", rigWithAll(rigWithFirstReleaseSlave, rigWithDepartedSlave), true},
		{"that peer is dead", rigWithAll(rigWithFirstReleaseSlave, rigWithDeadSlave), true},
		{"the rule is off", rigWithout(RuleLone), false},
	} {
		r := masterPeerRig(t)
		r.term.wonInIsolation = true
		c.vary(r)

		earlier := masterRank{epoch: 6, instance: r.other.Instance}
		c.check(t, "an earlier master outranks it", earlier.outranks(r.ownRank()))
	}
}

func TestMasterElectedInIsolationRegainsItsRankWithAFollower(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"a slave follows it", rigUnchanged, false},
		{"a slave follows no master", func(r *peerRig) { r.slave.Master = heartbeat.Sighting{} }, true},
		{"a claimer names it", func(r *peerRig) { r.slave.State = heartbeat.StateClaiming }, true},
		{"a master names it", func(r *peerRig) { r.slave.State = heartbeat.StateMaster }, true},
	} {
		r := masterPeerRig(t)
		r.term.wonInIsolation = true
		r.slave.Master = heartbeat.Sighting{Instance: r.cfg.Self, Epoch: 7, Seq: 1}
		c.vary(r)

		r.endIsolationIfFollowed(r.packetFrom(r.slave))
		c.check(t, "counts as isolated", r.term.wonInIsolation)
	}
}

func TestInstanceWithoutAnyPacketWaitsOnlyIfItExpectsAndNeedsPeers(t *testing.T) {
	solo := func(r *peerRig) { r.disk.Solo = true }
	for _, c := range []peerCase[bool]{
		{"it had peers before its restart", rigUnchanged, true},
		{"it never had a peer", solo, false},
		{"peers are configured", rigWithAll(solo, func(r *peerRig) { r.cfg.Acquainted = true }), true},
		{"it needs their votes", rigWithQuorum, true},
		{"its own vote is a majority", rigWithAll(rigWithQuorum, func(r *peerRig) { r.voters.Quorum = 1 }), false},
		{"the rule is off", rigWithout(RuleAlone), false},
	} {
		r := masterlessPeerRig(t)
		r.lastReceivedAt = 0
		c.vary(r)
		c.check(t, "waits", r.hearsTooFewPeers())
	}
}

func TestOnlyANewClusterWaitsForMoreVoters(t *testing.T) {
	newCluster := func(r *peerRig) {
		r.voters.Epoch = 0
		r.disk.Reigned = 0
	}

	for _, c := range []peerCase[bool]{
		{"a new cluster", newCluster, true},
		{"a cluster that has had a master", rigUnchanged, false},
	} {
		r := masterlessPeerRig(t)
		rigWithQuorum(r)
		r.cfg.AloneWait = r.now + time.Minute
		r.silence(6*time.Second, r.slave, r.other)
		c.vary(r)
		c.check(t, "waits", r.hearsTooFewPeers())
	}
}

func TestMasterStepsDownIfASlaveKeepsReportingOneThatOutranksIt(t *testing.T) {
	longPause := func(r *peerRig) {
		r.pass(5 * time.Second)
		r.renewContact(r.slave)
	}

	for _, c := range []peerCase[bool]{
		{"a second report after 1 s", rigUnchanged, false},
		{"a second report too soon", func(r *peerRig) { r.rival.since = r.now }, true},
		{"a second report after a long pause", longPause, true},
		{"the first report named another master", func(r *peerRig) { r.rival.id = r.other.Instance }, true},
		{"this master has the greater epoch", func(r *peerRig) { r.term.epoch = 10 }, true},
		{"the slave misses this master's packets", func(r *peerRig) { r.slave.hasAcked = false }, true},
		{"there is a quorum", rigWithQuorum, true},
		{"the rule is off", rigWithout(RuleShared), true},
	} {
		r := masterPeerRig(t)
		rival := heartbeat.Sighting{Instance: heartbeat.InstanceID{0x70}, Epoch: 9, Seq: 1}
		r.handleMasterSeenByPeer(r.slave, rival)
		r.pass(time.Second)
		c.vary(r)

		rival.Seq++
		r.handleMasterSeenByPeer(r.slave, rival)
		c.check(t, "stays master", r.state.Reigns())
	}
}
