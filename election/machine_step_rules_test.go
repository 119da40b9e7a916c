package election

import (
	"net/netip"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestLogThatComesWithAPacketIsAppliedFirst(t *testing.T) {
	r := masterlessPeerRig(t)
	claim := r.packetFrom(r.slave)
	claim.State = heartbeat.StateClaiming
	claim.Asks = 8

	log := LogAt{Log: heartbeat.LogPos{Epoch: 7, N: 3}}
	r.Step(r.now, Received{Packet: claim, From: r.slave.addr, Log: &log})
	if !r.hasSent(heartbeat.KindBehind, r.slave) {
		t.Error("the claimer was not notified of the longer log")
	}
}

func TestClusterStaysOnLoopbackOnlyWhileTheCacheDoes(t *testing.T) {
	for _, c := range []struct {
		configured bool
		cache      string
		want       bool
	}{
		{true, "127.0.0.1:2711", true},
		{true, "10.0.0.1:2711", false},
		{false, "127.0.0.1:2711", false},
	} {
		r := followingPeerRig(t)
		r.cfg.Loopback = c.configured

		r.Step(r.now, CacheAt{Addr: netip.MustParseAddrPort(c.cache)})
		if got := r.cfg.Loopback; got != c.want {
			t.Errorf("loopback %v, then a cache at %s: loopback = %v, want %v", c.configured, c.cache, got, c.want)
		}
	}
}

func TestStallEndsATermOnlyWhileItIsOpening(t *testing.T) {
	opening := rigInState(heartbeat.StateOpening)
	for _, c := range []peerCase[heartbeat.State]{
		{"an opening master", opening, heartbeat.StateSlave},
		{"a working master", rigUnchanged, heartbeat.StateMaster},
		{"the rule is off", rigWithAll(opening, rigWithout(RuleStall)), heartbeat.StateOpening},
	} {
		r := masterPeerRig(t)
		c.vary(r)

		r.Step(r.now+2*time.Second, Wake{})
		c.check(t, "state after the stall", r.state)
	}
}

func TestStallEndsAClaim(t *testing.T) {
	for _, c := range []peerCase[heartbeat.State]{
		{"a claim", rigUnchanged, heartbeat.StateSlave},
		{"the rule is off", rigWithout(RuleStall), heartbeat.StateClaiming},
	} {
		r := claimingPeerRig(t, claimAfterSilence)
		c.vary(r)

		r.now = r.wakeAt + 2*time.Second
		r.detectStall()
		c.check(t, "state after the stall", r.state)
	}
}

func TestStallRestartsTheTimeoutOfAMasterThatWasHeardSinceTheLastStall(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"the first stall", rigUnchanged, true},
		{"no packet since the last stall", func(r *peerRig) { r.listeningSince = r.now }, false},
		{"the master's term has ended", rigWithEndedTerm, false},
	} {
		r := followingPeerRig(t)
		c.vary(r)

		r.Step(r.now+2*time.Second, Wake{})
		c.check(t, "the timeout restarts", r.followed.heardAt == r.now)
	}
}

func TestMasterChecksForIsolationBetweenItsHeartbeats(t *testing.T) {
	goodbye := func(r *peerRig) { r.meet(0x30).left = true }
	for _, c := range []peerCase[bool]{
		{"no packet has arrived for 3.5 s", rigUnchanged, true},
		{"a goodbye has just arrived", goodbye, false},
	} {
		r := masterPeerRig(t)
		r.pass(3500 * time.Millisecond)
		r.heartbeats.next = r.now + time.Second
		c.vary(r)

		r.Step(r.now, Wake{})
		c.check(t, "isolated", r.isolated)
	}
}

func TestSlaveDoesNotCheckForIsolationWhileItsMasterIsLive(t *testing.T) {
	r := followingPeerRig(t)
	r.pass(4500 * time.Millisecond)

	r.Step(r.now, Wake{})
	if r.isolated {
		t.Error("the slave counts as isolated before its master has timed out")
	}
}

func TestMachineWakesForADeadlineBeforeItsNextHeartbeat(t *testing.T) {
	r := followingPeerRig(t)

	out := r.Step(r.now, SetMaintenance{For: 300 * time.Millisecond})
	if got := out.WakeAt - r.now; got != 300*time.Millisecond {
		t.Errorf("the machine wakes after %v, want at the end of the maintenance after 300ms", got)
	}
}

func TestStateCountsAsStoredOnlyAfterItsSave(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"the save is under way", rigUnchanged, false},
		{"the rule is off", rigWithout(RuleSaveFirst), true},
	} {
		r := followingPeerRig(t)
		c.vary(r)
		c.check(t, "stored", r.isStored(r.requestSave()))
	}
}

func TestListOfVotersIsPublishedOnlyAfterItsOwnSave(t *testing.T) {
	r := followingPeerRig(t)
	rigWithQuorum(r)
	earlierSave := r.Step(r.now, Drain{}).SaveSeq

	next := r.voters
	next.N = 2
	r.setVoters(next)
	ownSave := r.Step(r.now, Wake{}).SaveSeq

	r.Step(r.now, Saved{Seq: earlierSave})
	if got := r.nextHeartbeat().Voters.N; got != 1 {
		t.Errorf("version of the list after an earlier save = %d, want 1", got)
	}

	r.Step(r.now, Saved{Seq: ownSave})
	if got := r.nextHeartbeat().Voters.N; got != 2 {
		t.Errorf("version of the list after its own save = %d, want 2", got)
	}
}

func TestFailedSaveEndsOnlyTheClaimWhoseEpochItContained(t *testing.T) {
	for _, c := range []peerCase[heartbeat.State]{
		{"the save of the claim", rigUnchanged, heartbeat.StateSlave},
		{"a save before the claim", func(r *peerRig) { r.claim.saveSeq++ }, heartbeat.StateClaiming},
		{"the claim is stored already", func(r *peerRig) { r.claim.stored = true }, heartbeat.StateClaiming},
		{"no claim is under way", rigInState(heartbeat.StateFault), heartbeat.StateFault},
	} {
		r := masterlessPeerRig(t)
		rigWithQuorum(r)
		r.startClaim(claimAfterSilence)
		failed := r.claim.saveSeq
		c.vary(r)

		r.handleSaveFailed(failed)
		c.check(t, "state", r.state)
	}
}

func TestClaimWithoutAQuorumIsSentAlthoughItsSaveFails(t *testing.T) {
	r := masterlessPeerRig(t)
	save := r.Step(r.now, Promote{}).SaveSeq

	r.Step(r.now, SaveFailed{Seq: save})
	if !r.hasSent(heartbeat.KindClaim, r.slave) {
		t.Errorf("no claim was sent, and the state is %v", r.state)
	}
}

func TestEventGetsTheNameOfItsPeerUnlessItHasOne(t *testing.T) {
	for given, want := range map[string]string{"": "peer-20", "former": "former"} {
		r := masterlessPeerRig(t)

		r.emit(Event{Type: EventPeerLeft, Peer: r.slave.Instance, Name: given})
		if got := r.out.Events[0].Name; got != want {
			t.Errorf("name in an event that had the name %q = %q, want %q", given, got, want)
		}
	}
}

func TestEventsAboutTermsAndNewPeersIdentifyTheStateDirectory(t *testing.T) {
	r := masterlessPeerRig(t)
	r.disk.Mark = 1
	r.slave.Mark = 2

	for eventType, want := range map[EventType]Identity{
		EventOpened:     r.self().identity(),
		EventEpoch:      r.self().identity(),
		EventMaster:     r.slave.identity(),
		EventPeerJoined: r.slave.identity(),
		EventPeerLeft:   "",
	} {
		r.clearOutput()
		r.emit(Event{Type: eventType, Peer: r.slave.Instance})
		if got := r.out.Events[0].Identity; got != want {
			t.Errorf("identity in the event %v = %q, want %q", eventType, got, want)
		}
	}
}

func TestUnchangedStateIsNotReported(t *testing.T) {
	r := masterlessPeerRig(t)

	r.setState(heartbeat.StateSlave, "again")
	if got := r.eventCount(EventState); got != 0 {
		t.Errorf("%d events report a new state, want none", got)
	}
}

func TestViewOfAClaimerHasTheEpochOfItsClaim(t *testing.T) {
	r := claimingPeerRig(t, claimAfterSilence)

	if got := r.View(r.now).Epoch; got != 8 {
		t.Errorf("epoch = %d, want 8", got)
	}
}

func TestUnknownEndCauseIsDecodedAsAResignation(t *testing.T) {
	if got := decodeEndCause(uint8(len(EndCauses) + 1)); got != CauseResignation {
		t.Errorf("cause = %q, want %q", got, CauseResignation)
	}
}

func TestRandomDelayWithoutARangeIsZero(t *testing.T) {
	var random rng
	for _, limit := range []time.Duration{0, -time.Second} {
		if got := random.upTo(limit); got != 0 {
			t.Errorf("random delay up to %v = %v, want 0", limit, got)
		}
	}
}
