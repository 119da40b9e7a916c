package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestInstanceHasNoLiveMasterJustAfterABoot(t *testing.T) {
	if bootedPeerRig(t).masterLive() {
		t.Error("an instance that has received no packet has a live master")
	}
}

func TestSlaveChangesToASecondMasterIfThatRanksHigherOrTheFirstIsSilent(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"a lower epoch", rigUnchanged, false},
		{"a greater epoch", func(r *peerRig) { r.slave.Epoch = 8 }, true},
		{"a lower epoch, and the first master is silent", rigAfter(5 * time.Second), true},
	} {
		r := followingPeerRig(t)
		r.slave.State = heartbeat.StateMaster
		r.slave.Epoch = 6
		c.vary(r)

		r.receiveFrom(r.slave, heartbeat.KindHeartbeat)
		c.check(t, "follows the second master", r.followed.Instance == r.slave.Instance)
	}
}

func TestMastersHeartbeatRestartsItsTimeout(t *testing.T) {
	r := followingPeerRig(t)
	r.pass(time.Second)

	r.receiveFrom(r.master, heartbeat.KindHeartbeat)
	if got := r.masterTimeoutAt() - r.now; got != r.timers.Down {
		t.Errorf("the master times out after %v, want %v", got, r.timers.Down)
	}
}

func TestMastersHeartbeatEndsAClaim(t *testing.T) {
	afterDeath := func(r *peerRig) { r.claim.kind = claimAfterDeath }
	for _, c := range []peerCase[heartbeat.State]{
		{"a live master", rigUnchanged, heartbeat.StateSlave},
		{"a master that receives nothing", func(r *peerRig) { r.master.hearsNobody = true }, heartbeat.StateClaiming},
		{"the rule is off", rigWithout(RuleObject), heartbeat.StateClaiming},
		{"the rule is off, after a death", rigWithAll(rigWithout(RuleObject), afterDeath), heartbeat.StateSlave},
	} {
		r := claimingPeerRig(t, claimAfterSilence)
		c.vary(r)

		r.handleMasterPacket(r.master)
		c.check(t, "state", r.state)
	}
}

func TestMasterIsReportedWhenItChangesOrReturns(t *testing.T) {
	for _, c := range []peerCase[int]{
		{"the same master", rigUnchanged, 0},
		{"its term seemed to be over", rigWithEndedTerm, 1},
		{"it had timed out", func(r *peerRig) { r.reportNoMaster(CauseSilence, r.now) }, 1},
		{"another master with the same epoch", func(r *peerRig) { r.followed.Instance = r.slave.Instance }, 1},
		{"a new address of its cache", func(r *peerRig) { r.master.Cache = peerRigAddr(0x91) }, 1},
	} {
		r := followingPeerRig(t)
		c.vary(r)
		r.clearOutput()

		r.followMaster(r.master)
		c.check(t, "events", r.eventCount(EventMaster))
	}
}

func TestReportOfANewMasterSaysWhetherAnOperatorForcedIt(t *testing.T) {
	for _, c := range []peerCase[Cause]{
		{"an elected master", rigUnchanged, ""},
		{"a forced master", func(r *peerRig) { r.other.Flags |= heartbeat.FlagForced }, CauseOperator},
	} {
		r := masterlessPeerRig(t)
		c.vary(r)

		r.followMaster(r.other)
		c.check(t, "cause", r.out.Events[0].Cause)
	}
}

func TestListeningEndsWithTheFirstHeartbeatOfAMaster(t *testing.T) {
	r := bootedPeerRig(t)
	master := r.meet(0x90)
	master.State = heartbeat.StateMaster
	master.Epoch = 7

	r.receiveFrom(master, heartbeat.KindHeartbeat)
	if r.state != heartbeat.StateSlave {
		t.Errorf("state = %v, want slave", r.state)
	}
}

func TestTermOfAMasterEndsOnlyAfterItsWorkHasStopped(t *testing.T) {
	for state, want := range map[heartbeat.State]bool{heartbeat.StateStopping: true, heartbeat.StateSlave: false} {
		r := followingPeerRig(t)
		r.master.State = state

		r.receiveFrom(r.master, heartbeat.KindHeartbeat)
		if got := r.masterLive(); got != want {
			t.Errorf("the master is in the state %v: still followed = %v, want %v", state, got, want)
		}
	}
}

func TestFurtherPacketsOfAFormerMasterDoNotPostponeTheClaim(t *testing.T) {
	r := followingPeerRig(t)
	r.master.State = heartbeat.StateSlave
	r.receiveFrom(r.master, heartbeat.KindHeartbeat)
	r.tickSlave()
	want := r.claimTurn.ownTurnAt

	r.pass(time.Millisecond)
	r.receiveFrom(r.master, heartbeat.KindHeartbeat)
	r.tickSlave()
	if got := r.claimTurn.ownTurnAt; got != want {
		t.Errorf("the turn to claim is at %v, want %v as before", got, want)
	}
}

func TestSlaveFollowsAReportedMasterIfTheReportIsNews(t *testing.T) {
	earlierTerm := func(r *peerRig) { r.followed.Epoch = 6 }
	otherMaster := func(r *peerRig) { r.followed.Instance = heartbeat.InstanceID{0x70} }

	for _, c := range []peerCase[bool]{
		{"a newer packet of the master", rigUnchanged, true},
		{"that packet has arrived here too", func(r *peerRig) { r.master.Seq = 15 }, false},
		{"that term has ended", rigWithEndedTerm, false},
		{"an earlier term of that master has ended", rigWithAll(earlierTerm, rigWithEndedTerm), true},
		{"the term of another master has ended", rigWithAll(otherMaster, rigWithEndedTerm), true},
		{"the rule is off", rigWithout(RuleRelay), false},
	} {
		r := followingPeerRig(t)
		report := heartbeat.Sighting{Instance: r.master.Instance, Epoch: 7, Seq: 15}
		r.slave.Master = report
		c.vary(r)

		r.receiveFrom(r.slave, heartbeat.KindHeartbeat)
		c.check(t, "follows the report", r.followed.Sighting == report)
	}
}

func TestReportOfALiveMasterEndsTheClaimsThatAssumeThereIsNone(t *testing.T) {
	for kind, want := range map[claimKind]heartbeat.State{
		claimAfterSilence:  heartbeat.StateSlave,
		claimAfterDeath:    heartbeat.StateSlave,
		claimAfterRefusal:  heartbeat.StateSlave,
		claimAfterHandover: heartbeat.StateClaiming,
		claimForced:        heartbeat.StateClaiming,
	} {
		r := claimingPeerRig(t, kind)
		r.slave.Master = heartbeat.Sighting{Instance: heartbeat.InstanceID{0x70}, Epoch: 9, Seq: 1}

		r.receiveFrom(r.slave, heartbeat.KindHeartbeat)
		if r.state != want {
			t.Errorf("%s: state = %v, want %v", claimDescriptions[kind], r.state, want)
		}
	}
}

func TestReportedMasterKeepsTheLeaseOfItsOwnPackets(t *testing.T) {
	r := followingPeerRig(t)
	r.master.Retries = 20
	r.slave.Master = heartbeat.Sighting{Instance: r.master.Instance, Epoch: 7, Seq: 15}

	r.receiveFrom(r.slave, heartbeat.KindHeartbeat)
	if got := r.View(r.now).FollowLease; got != 20*time.Second {
		t.Errorf("lease of the master = %v, want 20s", got)
	}
}
