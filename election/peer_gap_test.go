package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// ownSilenceRig returns an instance whose term has just ended, because it has received no packet for 3.5 s.
func ownSilenceRig(t *testing.T) *rig {
	t.Helper()
	r := masterRig(t)
	r.pass(3500 * time.Millisecond)
	r.checkIsolation()
	return r
}

// silentMasterRig returns a slave that measures the silence of its master, which has lasted for 6 s.
func silentMasterRig(t *testing.T) *rig {
	t.Helper()
	r := followingRig(t)
	r.pass(6 * time.Second)
	r.watchForSilence()
	return r
}

// withAllVotesNeeded sets a quorum for which this instance and one peer are not enough.
func withAllVotesNeeded(r *rig) {
	r.useQuorum()
	r.voters.Quorum = 3
}

// In each step the process runs and then stalls. Stalls at most 1 s apart count as one, with the time between them.
func TestStallsThatAreCloseTogetherAreMeasuredAsOne(t *testing.T) {
	r := slaveRig(t)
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

// A slave measures how long its master is silent, so that the status can report a needless failover.
func TestSlaveMeasuresTheSilenceOfAWorkingMasterFromTheEndOfItsLease(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the lease is over", true, unchanged},
		{"the lease is nearly over", false, func(r *rig) { r.followed.heardAt += time.Millisecond }},
		{"the term has ended", false, withEndedTerm},
		{"the master was draining", false, func(r *rig) { r.master.State = heartbeat.StateDraining }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			r.pass(r.timers.Lease)
			c.vary(r)

			r.watchForSilence()
			c.check(t, "measures", r.gaps.silence.master == r.master.Instance)
		})
	}
}

// The slave already measures its master's silence. A new measurement would erase the marker that the test sets.
func TestMeasurementOfASilenceIsNotStartedAgain(t *testing.T) {
	r := silentMasterRig(t)
	r.gaps.silence.StalledPeer = "stalled"

	r.watchForSilence()
	if got := r.gaps.silence.StalledPeer; got != "stalled" {
		t.Errorf("stalled peer = %q, want the one that was recorded before", got)
	}
}

// The master loses its role, some time after the last packet from a peer. It measures the gap for the status only if
// the lack of contact was the cause.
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
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			r.state = c.state
			r.pass(c.after)

			r.loseMastership(c.cause, c.name, heartbeat.InstanceID{})
			if got := r.gaps.silence.master == r.cfg.Self; got != c.want {
				t.Errorf("measures = %v, want %v", got, c.want)
			}
		})
	}
}

// This instance lost its term after 3.5 s without packets, and 2.5 s more have passed. The view reports that gap of 6 s
// once the same peers answer again, or if a stall explains it.
func TestOwnSilenceIsReportedWhenEarlierPeersAreBack(t *testing.T) {
	slaveIsBack := func(r *rig) { r.renewContact(r.b) }
	stalledFor := func(d time.Duration) func(*rig) {
		return func(r *rig) {
			r.gaps.stalledFrom = r.now - d
			r.gaps.stalledUntil = r.now
		}
	}

	for _, c := range []rigCase[time.Duration]{
		{"no peer is back", 0, unchanged},
		{"a peer acknowledges a new packet", 6 * time.Second, slaveIsBack},
		{"a peer sends, but acknowledges nothing new", 0, func(r *rig) { r.b.heardAt = r.now }},
		{"a new peer acknowledges a packet", 0, func(r *rig) { r.add("d") }},
		{"a peer is back too late", 0, withAll(withTimePassed(needlessWithin), slaveIsBack)},
		{"a majority is back", 6 * time.Second, withAll((*rig).useQuorum, slaveIsBack)},
		{"a minority is back", 0, withAll(withAllVotesNeeded, slaveIsBack)},
		{"a stall of this process explains the silence", 6 * time.Second, stalledFor(2 * time.Second)},
		{"a stall is too short to explain it", 0, stalledFor(time.Second)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := ownSilenceRig(t)
			r.pass(2500 * time.Millisecond)
			c.vary(r)

			r.tickSilence()
			c.check(t, "length of the gap", r.View(r.now).Gap.Length)
		})
	}
}

// The view has an earlier gap of a minute. A new silence has begun, and is not over yet.
func TestReportedSilenceStaysUntilTheNextOneIsMeasured(t *testing.T) {
	r := ownSilenceRig(t)
	r.gaps.result.Length = time.Minute

	r.tickSilence()
	if got := r.View(r.now).Gap.Length; got != time.Minute {
		t.Errorf("length of the gap = %v, want the earlier one of 1m", got)
	}
}

// This instance has lost its term in a silence, which an answer of b now ends. The cases vary the peer c.
func TestReportedSilenceNamesAPeerThatWasStalledDuringIt(t *testing.T) {
	flagged := func(r *rig) { r.c.Flags |= heartbeat.FlagStalled }
	isBack := func(r *rig) { r.renewContact(r.c) }

	for _, c := range []rigCase[string]{
		{"a peer returns from a stall", "c", withAll(flagged, isBack)},
		{"a peer returns without a stall", "", isBack},
		{"a peer had stalled before the silence", "", flagged},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := ownSilenceRig(t)
			r.renewContact(r.b)
			c.vary(r)

			r.tickSilence()
			c.check(t, "stalled peer", r.View(r.now).Gap.StalledPeer)
		})
	}
}

// The master has been silent for 6 s. The measured length stays 0 until the silence is over.
func TestSilenceOfTheMasterEndsOnlyWithItsOwnPacket(t *testing.T) {
	masterIsBack := func(r *rig) { r.master.heardAt = r.now }
	stalled := func(r *rig) { r.gaps.stalledUntil = r.now }

	for _, c := range []rigCase[time.Duration]{
		{"the master is back", 6 * time.Second, masterIsBack},
		{"the master is back, and is no majority", 6 * time.Second, withAll(withAllVotesNeeded, masterIsBack)},
		{"only a slave is back", 0, func(r *rig) { r.renewContact(r.b) }},
		{"this slave was stalled itself", 0, stalled},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := silentMasterRig(t)
			c.vary(r)

			r.tickSilence()
			c.check(t, "measured length", r.gaps.silence.Length)
		})
	}
}

// This slave measures its master's silence, and wins an election. It records whether the silence was the cause.
func TestInstanceSucceedsASilentMasterOnlyByAClaimAfterThatSilence(t *testing.T) {
	resigned := func(r *rig) {
		r.handleResignation(&heartbeat.Resignation{Instance: r.master.Instance, Epoch: 7}, CauseStop)
	}

	for _, c := range []rigCase[bool]{
		{"a claim after the silence", true, unchanged},
		{"a forced claim", false, func(r *rig) { r.claim.kind = claimForced }},
		{"another master has followed since", false, func(r *rig) { r.followed.Instance = r.b.Instance }},
		{"the master has resigned since", false, resigned},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := silentMasterRig(t)
			r.startClaim(claimAfterSilence)
			c.vary(r)

			r.beginTerm()
			c.check(t, "succeeds the silent master", r.gaps.silence.succeeded)
		})
	}
}

// This instance has replaced a master that was silent for 6 s, and is now back as a slave. The failover was needless,
// so the view reports the gap.
func TestSuccessorReportsTheSilenceOfAMasterThatReturnsAndGivesWay(t *testing.T) {
	for _, c := range []rigCase[time.Duration]{
		{"the old master has given way", 6 * time.Second, unchanged},
		{"the old master is still master", 0, func(r *rig) { r.master.State = heartbeat.StateMaster }},
		{"the successor has given way too", 0, withState(heartbeat.StateSlave)},
		{"the silence was not the cause", 0, func(r *rig) { r.gaps.silence.succeeded = false }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := silentMasterRig(t)
			r.startClaim(claimAfterSilence)
			r.beginTerm()
			r.renewContact(r.master)
			r.master.State = heartbeat.StateSlave
			c.vary(r)

			r.tickSilence()
			c.check(t, "length of the gap", r.View(r.now).Gap.Length)
		})
	}
}
