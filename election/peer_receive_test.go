package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestOwnPacketAddsNoPeer(t *testing.T) {
	r := masterlessPeerRig(t)

	r.receive(r.nextHeartbeat(), peerRigAddr(0x50))
	if r.peer(r.cfg.Self) != nil {
		t.Error("this instance has become its own peer")
	}
}

func TestPacketIsDroppedIfItWasOvertakenOrItsSenderIsDead(t *testing.T) {
	overtaken := func(r *peerRig) { r.slave.Seq += 5 }
	for _, c := range []peerCase[bool]{
		{"the next packet", rigUnchanged, true},
		{"an overtaken packet", overtaken, false},
		{"an overtaken packet, with the rule off", rigWithAll(overtaken, rigWithout(RuleSequence)), true},
		{"a packet of a dead peer", rigWithDeadSlave, false},
	} {
		r := followingPeerRig(t)
		packet := r.packetFrom(r.slave)
		r.pass(time.Second)
		c.vary(r)

		r.receive(packet, r.slave.addr)
		c.check(t, "accepted", r.slave.heardAt == r.now)
	}
}

func TestDeadPeerLeavesOnlyWithAGoodbyeOnItsBehalf(t *testing.T) {
	for kind, want := range map[heartbeat.Kind]bool{heartbeat.KindLeave: true, heartbeat.KindHeartbeat: false} {
		r := followingPeerRig(t)
		rigWithDeadSlave(r)

		r.receiveFrom(r.slave, kind)
		if got := r.slave.left; got != want {
			t.Errorf("after a %v: the peer has left = %v, want %v", kind, got, want)
		}
	}
}

func TestRepeatedGoodbyeIsReportedOnce(t *testing.T) {
	r := followingPeerRig(t)
	for i := range 3 {
		r.receiveFrom(r.slave, heartbeat.KindLeave)
		if got := r.eventCount(EventPeerLeft); got != 1 {
			t.Errorf("%d events after %d goodbyes, want 1", got, i+1)
		}
	}
}

func TestPeerJoinsWithItsFirstPacketAndWhenItReturns(t *testing.T) {
	for _, c := range []peerCase[int]{
		{"a new peer", func(r *peerRig) { r.slave.Seq = 0 }, 1},
		{"a peer that had left", rigWithDepartedSlave, 1},
		{"a peer that was silent", func(r *peerRig) { r.slave.silenceReported = true }, 1},
		{"a live peer", rigUnchanged, 0},
	} {
		r := followingPeerRig(t)
		c.vary(r)

		// The second packet is not reported again.
		r.receiveFrom(r.slave, heartbeat.KindHeartbeat)
		r.receiveFrom(r.slave, heartbeat.KindHeartbeat)
		c.check(t, "events", r.eventCount(EventPeerJoined))
	}
}

func TestHeartbeatOfAClaimerThatAsksForVotesCountsAsItsClaim(t *testing.T) {
	for _, c := range []struct {
		kind  heartbeat.Kind
		state heartbeat.State
		asks  uint64
		want  bool
	}{
		{heartbeat.KindHeartbeat, heartbeat.StateClaiming, 8, true},
		{heartbeat.KindHeartbeat, heartbeat.StateClaiming, 0, false},
		{heartbeat.KindHeartbeat, heartbeat.StateMaster, 8, false},
		{heartbeat.KindBehind, heartbeat.StateClaiming, 8, false},
	} {
		r := masterlessPeerRig(t)
		r.other.State = c.state
		r.other.Asks = c.asks

		r.receiveFrom(r.other, c.kind)
		if got := r.other.backoffUntil > r.now; got != c.want {
			t.Errorf("%v in the state %v for epoch %d: backs off = %v, want %v", c.kind, c.state, c.asks, got, c.want)
		}
	}
}

func TestSlaveWaitsOnlyWhileAPeersFirstClaimLasts(t *testing.T) {
	r := masterlessPeerRig(t)
	for _, step := range []struct {
		name  string
		kind  heartbeat.Kind
		state heartbeat.State
		want  time.Duration
	}{
		{"the first claim", heartbeat.KindClaim, heartbeat.StateClaiming, r.timers.Backoff},
		{"its repetition", heartbeat.KindClaim, heartbeat.StateClaiming, r.timers.Backoff},
		{"its withdrawal", heartbeat.KindWithdraw, heartbeat.StateSlave, 0},
		{"a second claim", heartbeat.KindClaim, heartbeat.StateClaiming, 0},
	} {
		r.pass(100 * time.Millisecond)
		packet := r.packetFrom(r.other)
		packet.Kind = step.kind
		packet.State = step.state

		r.receive(packet, r.other.addr)
		if got := max(0, r.other.backoffUntil-r.now); got != step.want {
			t.Errorf("after %s the slave waits for %v, want %v", step.name, got, step.want)
		}
	}
}

func TestOtherChangesOfStateAreNoAttemptsToBecomeMaster(t *testing.T) {
	r := masterlessPeerRig(t)
	packet := r.packetFrom(r.other)
	r.other.State = heartbeat.StateListening

	r.receive(packet, r.other.addr)
	if got := r.other.claimAttempts; got != 0 {
		t.Errorf("attempts of a peer that has become a slave = %d, want 0", got)
	}
}

func TestFirstPacketFromAPeerEndsTheSoloStateOnDisk(t *testing.T) {
	r := followingPeerRig(t)
	r.disk.Solo = true

	out := r.Step(r.now, Received{Packet: r.packetFrom(r.slave), From: r.slave.addr})
	if out.Save == nil || out.Save.Solo {
		t.Errorf("state to save = %+v, want one that is not solo", out.Save)
	}
}

func TestVoteCountsIfItIsForThisInstanceAndItsVoterMayGiveIt(t *testing.T) {
	restarted := func(r *peerRig) { r.slave.Flags |= heartbeat.FlagEmbargo }
	votedBeforeRestart := func(r *peerRig) {
		previous := r.meet(0x21)
		previous.Node = r.slave.Node
		previous.votedOnSeq = r.lastSentSeq
	}

	for _, c := range []peerCase[bool]{
		{"a vote for this instance", rigUnchanged, true},
		{"a vote for another instance", func(r *peerRig) { r.slave.Promise.Instance = r.other.Instance }, false},
		{"a new vote of a restarted voter", restarted, false},
		{"a renewed vote of a restarted voter", rigWithAll(restarted, votedBeforeRestart), true},
	} {
		r := masterPeerRig(t)
		rigWithQuorum(r)
		r.slave.Promise = heartbeat.Sighting{Instance: r.cfg.Self, Epoch: 7, Seq: r.lastSentSeq}
		c.vary(r)

		r.receiveFrom(r.slave, heartbeat.KindGrant)
		c.check(t, "the vote counts", r.slave.votedOnSeq > 0)
	}
}

func TestLongerLogOfAPeerIsRecordedUntilTheWorkStarts(t *testing.T) {
	for _, c := range []peerCase[uint64]{
		{"a claimer", rigInState(heartbeat.StateClaiming), 3},
		{"an opening master", rigInState(heartbeat.StateOpening), 3},
		{"a working master", rigUnchanged, 0},
	} {
		r := masterPeerRig(t)
		r.slave.Log = heartbeat.LogPos{Epoch: 6, N: 3}
		c.vary(r)

		r.receiveFrom(r.slave, heartbeat.KindHeartbeat)
		c.check(t, "last record to copy", r.slave.longerLogEnd.N)
	}
}

func TestIsolationEndsWhenAPeerAcknowledgesARecentPacket(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"a recent packet", rigUnchanged, false},
		{"an old packet", rigAfter(6 * time.Second), true},
	} {
		r := masterlessPeerRig(t)
		r.isolated = true
		c.vary(r)

		r.receiveFrom(r.slave, heartbeat.KindHeartbeat)
		c.check(t, "isolated", r.isolated)
	}
}

func TestRestartedPeerIsRemovedFromTheMissingOnes(t *testing.T) {
	r := followingPeerRig(t)
	r.missingPeers = []*peer{{Packet: heartbeat.Packet{Node: r.slave.Node}}}
	r.slave.Seq = 0

	r.receiveFrom(r.slave, heartbeat.KindHeartbeat)
	if got := len(r.missingPeers); got != 0 {
		t.Errorf("%d peers are missing, want none", got)
	}
}

func TestDifferentSettingsOfAPeerAreReported(t *testing.T) {
	sameLease := func(r *peerRig) {
		r.slave.Delay = 500 * time.Millisecond
		r.slave.Retries = 10
	}

	for _, c := range []peerCase[int]{
		{"the same settings", rigUnchanged, 0},
		{"another quorum", func(r *peerRig) { r.slave.Quorum = 2 }, 1},
		{"another delay with the same lease", sameLease, 1},
	} {
		r := followingPeerRig(t)
		c.vary(r)

		r.receiveFrom(r.slave, heartbeat.KindHeartbeat)
		c.check(t, "events", r.eventCount(EventSettings))
	}
}

func TestPacketDoesNotMakeAUsedStateDirectoryNew(t *testing.T) {
	r := followingPeerRig(t)

	r.receiveFrom(r.slave, heartbeat.KindHeartbeat)
	if r.stateDirIsNew {
		t.Error("the state directory counts as new after a packet from a peer without a log")
	}
}

func TestLatestTermIsLearnedFromWorkingMastersAndFromReports(t *testing.T) {
	for _, c := range []struct {
		name   string
		packet heartbeat.Packet
		want   uint64
	}{
		{"a slave's report", heartbeat.Packet{State: heartbeat.StateSlave, MaxEpoch: 9}, 9},
		{"a working master", heartbeat.Packet{State: heartbeat.StateMaster, Epoch: 9}, 9},
		{"a draining master", heartbeat.Packet{State: heartbeat.StateDraining, Epoch: 9}, 9},
		{"a claimer", heartbeat.Packet{State: heartbeat.StateClaiming, Epoch: 9}, 7},
	} {
		r := masterlessPeerRig(t)
		c.packet.Instance = r.other.Instance

		r.learnEpochs(&c.packet)
		if got := r.disk.Reigned; got != c.want {
			t.Errorf("%s: epoch of the latest term = %d, want %d", c.name, got, c.want)
		}
	}
}
