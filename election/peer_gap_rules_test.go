package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// ownSilencePeerRig returns an instance whose term has just ended, because it has received no packet for 3.5 s.
func ownSilencePeerRig(t *testing.T) *peerRig {
	t.Helper()
	r := masterPeerRig(t)
	r.pass(3500 * time.Millisecond)
	r.checkIsolation()
	return r
}

// silentMasterPeerRig returns a slave that measures the silence of its master, which has lasted for 6 s.
func silentMasterPeerRig(t *testing.T) *peerRig {
	t.Helper()
	r := followingPeerRig(t)
	r.pass(6 * time.Second)
	r.watchForSilence()
	return r
}

// rigNeedingAllVotes sets a quorum for which this instance and one peer are not enough.
func rigNeedingAllVotes(r *peerRig) {
	rigWithQuorum(r)
	r.voters.Quorum = 3
}

func TestStallsThatAreCloseTogetherAreMeasuredAsOne(t *testing.T) {
	r := masterlessPeerRig(t)
	for _, step := range []struct {
		name               string
		ran, stalled, want time.Duration
	}{
		{"a short delay", 0, 250 * time.Millisecond, 0},
		{"a stall", 0, 2 * time.Second, 2 * time.Second},
		{"a second stall soon after", time.Second, 2 * time.Second, 5 * time.Second},
		{"a separate stall", 2 * time.Second, time.Second, time.Second},
	} {
		r.pass(step.ran)
		r.now += step.stalled

		r.watchForSilence()
		if got := r.gaps.stalledUntil - r.gaps.stalledFrom; got != step.want {
			t.Errorf("after %s the last stall has lasted %v, want %v", step.name, got, step.want)
		}
	}
}

func TestSlaveMeasuresTheSilenceOfAWorkingMasterFromTheEndOfItsLease(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"the lease is over", rigUnchanged, true},
		{"the lease is nearly over", func(r *peerRig) { r.followed.heardAt += time.Millisecond }, false},
		{"the term has ended", rigWithEndedTerm, false},
		{"the master was draining", func(r *peerRig) { r.master.State = heartbeat.StateDraining }, false},
	} {
		r := followingPeerRig(t)
		r.pass(r.timers.Lease)
		c.vary(r)

		r.watchForSilence()
		c.check(t, "measures", r.gaps.silence.master == r.master.Instance)
	}
}

func TestMeasurementOfASilenceIsNotStartedAgain(t *testing.T) {
	r := silentMasterPeerRig(t)
	r.gaps.silence.StalledPeer = "stalled"

	r.watchForSilence()
	if got := r.gaps.silence.StalledPeer; got != "stalled" {
		t.Errorf("stalled peer = %q, want the one that was recorded before", got)
	}
}

func TestMasterMeasuresItsOwnSilenceIfThatEndsItsTerm(t *testing.T) {
	for _, c := range []struct {
		name  string
		state heartbeat.State
		cause Cause
		after time.Duration
		want  bool
	}{
		{"it is isolated", heartbeat.StateMaster, CauseIsolated, 3 * time.Second, true},
		{"its lease is over", heartbeat.StateMaster, CauseLease, 4 * time.Second, true},
		{"it loses votes before the lease is over", heartbeat.StateMaster, CauseLease, time.Second, false},
		{"it gives way to another master", heartbeat.StateMaster, CauseConflict, 4 * time.Second, false},
		{"it was handing over anyway", heartbeat.StateDraining, CauseLease, 4 * time.Second, false},
	} {
		r := masterPeerRig(t)
		r.state = c.state
		r.pass(c.after)

		r.loseMastership(c.cause, c.name, heartbeat.InstanceID{})
		if got := r.gaps.silence.master == r.cfg.Self; got != c.want {
			t.Errorf("%s: measures = %v, want %v", c.name, got, c.want)
		}
	}
}

func TestOwnSilenceIsReportedWhenEarlierPeersAreBack(t *testing.T) {
	slaveIsBack := func(r *peerRig) { r.renewContact(r.slave) }
	stalledFor := func(d time.Duration) func(*peerRig) {
		return func(r *peerRig) {
			r.gaps.stalledFrom = r.now - d
			r.gaps.stalledUntil = r.now
		}
	}

	for _, c := range []peerCase[time.Duration]{
		{"no peer is back", rigUnchanged, 0},
		{"a peer acknowledges a new packet", slaveIsBack, 6 * time.Second},
		{"a peer sends, but acknowledges nothing new", func(r *peerRig) { r.slave.heardAt = r.now }, 0},
		{"a new peer acknowledges a packet", func(r *peerRig) { r.meet(0x30) }, 0},
		{"a peer is back too late", rigWithAll(rigAfter(needlessWithin), slaveIsBack), 0},
		{"a majority is back", rigWithAll(rigWithQuorum, slaveIsBack), 6 * time.Second},
		{"a minority is back", rigWithAll(rigNeedingAllVotes, slaveIsBack), 0},
		{"a stall of this process explains the silence", stalledFor(2 * time.Second), 6 * time.Second},
		{"a stall is too short to explain it", stalledFor(time.Second), 0},
	} {
		r := ownSilencePeerRig(t)
		r.pass(2500 * time.Millisecond)
		c.vary(r)

		r.tickSilence()
		c.check(t, "length of the gap", r.View(r.now).Gap.Length)
	}
}

func TestReportedSilenceStaysUntilTheNextOneIsMeasured(t *testing.T) {
	r := ownSilencePeerRig(t)
	r.gaps.result.Length = time.Minute

	r.tickSilence()
	if got := r.View(r.now).Gap.Length; got != time.Minute {
		t.Errorf("length of the gap = %v, want the earlier one of 1m", got)
	}
}

func TestReportedSilenceNamesAPeerThatWasStalledDuringIt(t *testing.T) {
	flagged := func(r *peerRig) { r.other.Flags |= heartbeat.FlagStalled }
	isBack := func(r *peerRig) { r.renewContact(r.other) }

	for _, c := range []peerCase[string]{
		{"a peer returns from a stall", rigWithAll(flagged, isBack), "peer-90"},
		{"a peer returns without a stall", isBack, ""},
		{"a peer had stalled before the silence", flagged, ""},
	} {
		r := ownSilencePeerRig(t)
		r.renewContact(r.slave)
		c.vary(r)

		r.tickSilence()
		c.check(t, "stalled peer", r.View(r.now).Gap.StalledPeer)
	}
}

func TestSilenceOfTheMasterEndsOnlyWithItsOwnPacket(t *testing.T) {
	masterIsBack := func(r *peerRig) { r.master.heardAt = r.now }
	stalled := func(r *peerRig) { r.gaps.stalledUntil = r.now }

	for _, c := range []peerCase[time.Duration]{
		{"the master is back", masterIsBack, 6 * time.Second},
		{"the master is back, and is no majority", rigWithAll(rigNeedingAllVotes, masterIsBack), 6 * time.Second},
		{"only a slave is back", func(r *peerRig) { r.renewContact(r.slave) }, 0},
		{"this slave was stalled itself", stalled, 0},
	} {
		r := silentMasterPeerRig(t)
		c.vary(r)

		r.tickSilence()
		c.check(t, "measured length", r.gaps.silence.Length)
	}
}

func TestInstanceSucceedsASilentMasterOnlyByAClaimAfterThatSilence(t *testing.T) {
	resigned := func(r *peerRig) {
		r.handleResignation(&heartbeat.Resignation{Instance: r.master.Instance, Epoch: 7}, CauseStop)
	}

	for _, c := range []peerCase[bool]{
		{"a claim after the silence", rigUnchanged, true},
		{"a forced claim", func(r *peerRig) { r.claim.kind = claimForced }, false},
		{"another master has followed since", func(r *peerRig) { r.followed.Instance = r.slave.Instance }, false},
		{"the master has resigned since", resigned, false},
	} {
		r := silentMasterPeerRig(t)
		r.startClaim(claimAfterSilence)
		c.vary(r)

		r.beginTerm()
		c.check(t, "succeeds the silent master", r.gaps.silence.succeeded)
	}
}

func TestSuccessorReportsTheSilenceOfAMasterThatReturnsAndGivesWay(t *testing.T) {
	for _, c := range []peerCase[time.Duration]{
		{"the old master has given way", rigUnchanged, 6 * time.Second},
		{"the old master is still master", func(r *peerRig) { r.master.State = heartbeat.StateMaster }, 0},
		{"the successor has given way too", rigInState(heartbeat.StateSlave), 0},
		{"the silence was not the cause", func(r *peerRig) { r.gaps.silence.succeeded = false }, 0},
	} {
		r := silentMasterPeerRig(t)
		r.startClaim(claimAfterSilence)
		r.beginTerm()
		r.renewContact(r.master)
		r.master.State = heartbeat.StateSlave
		c.vary(r)

		r.tickSilence()
		c.check(t, "length of the gap", r.View(r.now).Gap.Length)
	}
}
