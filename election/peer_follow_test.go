package election

import (
	"fmt"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// The machine sees packet 5 of each of 40 masters, which is more than it remembers. A sighting is new if it names a
// later packet, or a master that was forgotten.
func TestOnlyTheLatestMastersAreRemembered(t *testing.T) {
	const oldest, newest = 0, 39

	m := newRig(t, rigConfig(), State{}, time.Hour)
	sighting := func(i byte, seq uint64) heartbeat.Sighting {
		return heartbeat.Sighting{Instance: heartbeat.InstanceID{100, i}, Seq: seq}
	}

	for i := range byte(40) {
		m.storeSighting(sighting(i, 5))
	}
	if len(m.masterSightings) != maxSightings {
		t.Errorf("%d masters remembered, want %d", len(m.masterSightings), maxSightings)
	}

	m.storeSighting(sighting(newest, 9))
	if m.isNewSighting(sighting(newest, 9)) || !m.isNewSighting(sighting(newest, 10)) ||
		!m.isNewSighting(sighting(oldest, 1)) {
		t.Error("want only a later packet, or one of a forgotten master, to count as new")
	}
}

func TestInstanceHasNoLiveMasterJustAfterABoot(t *testing.T) {
	if bootedRig(t).masterLive() {
		t.Error("an instance that has received no packet has a live master")
	}
}

func TestSlaveChangesToASecondMasterIfThatRanksHigherOrTheFirstIsSilent(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a lower epoch", false, unchanged},
		{"a greater epoch", true, func(r *rig) { r.b.Epoch = 8 }},
		{"a lower epoch, and the first master is silent", true, withTimePassed(5 * time.Second)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t) // The last term had the epoch 7.
			r.b.State = heartbeat.StateMaster
			r.b.Epoch = 6
			c.vary(r)

			r.receiveFrom(r.b, heartbeat.KindHeartbeat)
			c.check(t, "follows the second master", r.followed.Instance == r.b.Instance)
		})
	}
}

func TestMastersHeartbeatRestartsItsTimeout(t *testing.T) {
	r := followingRig(t)
	r.pass(time.Second)

	r.receiveFrom(r.master, heartbeat.KindHeartbeat)
	if got := r.masterTimeoutAt() - r.now; got != r.timers.Down {
		t.Errorf("the master times out after %v, want %v", got, r.timers.Down)
	}
}

func TestMastersHeartbeatEndsAClaim(t *testing.T) {
	afterDeath := func(r *rig) { r.claim.kind = claimAfterDeath }
	for _, c := range []rigCase[heartbeat.State]{
		{"a live master", heartbeat.StateSlave, unchanged},
		{"a master that receives nothing", heartbeat.StateClaiming, func(r *rig) { r.master.hearsNobody = true }},
		{"the rule is off", heartbeat.StateClaiming, withoutRule(rule.Object)},
		{"the rule is off, after a death", heartbeat.StateSlave, withAll(withoutRule(rule.Object), afterDeath)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := claimingRig(t, claimAfterSilence)
			c.vary(r)

			r.handleMasterPacket(r.master)
			c.check(t, "state", r.state)
		})
	}
}

func TestMasterIsReportedWhenItChangesOrReturns(t *testing.T) {
	for _, c := range []rigCase[int]{
		{"the same master", 0, unchanged},
		{"its term seemed to be over", 1, withEndedTerm},
		{"it had timed out", 1, func(r *rig) { r.reportNoMaster(CauseSilence, r.now) }},
		{"another master with the same epoch", 1, func(r *rig) { r.followed.Instance = r.b.Instance }},
		{"a new address of its cache", 1, func(r *rig) { r.master.Cache = rigAddr(0x91) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			c.vary(r)
			r.clearOutput()

			r.followMaster(r.master)
			c.check(t, "events", r.eventCount(EventMaster))
		})
	}
}

func TestReportOfANewMasterSaysWhetherAnOperatorForcedIt(t *testing.T) {
	for _, c := range []rigCase[Cause]{
		{"an elected master", "", unchanged},
		{"a forced master", CauseOperator, func(r *rig) { r.c.Flags |= heartbeat.FlagForced }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := slaveRig(t)
			c.vary(r)

			r.followMaster(r.c)
			c.check(t, "cause", r.out.Events[0].Cause)
		})
	}
}

func TestListeningEndsWithTheFirstHeartbeatOfAMaster(t *testing.T) {
	r := bootedRig(t)
	master := r.add("c")
	master.State = heartbeat.StateMaster
	master.Epoch = 7

	r.receiveFrom(master, heartbeat.KindHeartbeat)
	if r.state != heartbeat.StateSlave {
		t.Errorf("state = %v, want slave", r.state)
	}
}

func TestTermOfAMasterEndsOnlyAfterItsWorkHasStopped(t *testing.T) {
	for state, want := range map[heartbeat.State]bool{heartbeat.StateStopping: true, heartbeat.StateSlave: false} {
		t.Run(fmt.Sprint("state=", state), func(t *testing.T) {
			r := followingRig(t)
			r.master.State = state

			r.receiveFrom(r.master, heartbeat.KindHeartbeat)
			if got := r.masterLive(); got != want {
				t.Errorf("the master is in the state %v: still followed = %v, want %v", state, got, want)
			}
		})
	}
}

func TestFurtherPacketsOfAFormerMasterDoNotPostponeTheClaim(t *testing.T) {
	r := followingRig(t)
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

// The slave b reports packet 15 of the master, of which this slave has received only packet 10.
func TestSlaveFollowsAReportedMasterIfTheReportIsNews(t *testing.T) {
	earlierTerm := func(r *rig) { r.followed.Epoch = 6 }
	otherMaster := func(r *rig) { r.followed.Instance = heartbeat.InstanceID{0x70} }

	for _, c := range []rigCase[bool]{
		{"a newer packet of the master", true, unchanged},
		{"that packet has arrived here too", false, func(r *rig) { r.master.Seq = 15 }},
		{"that term has ended", false, withEndedTerm},
		{"an earlier term of that master has ended", true, withAll(earlierTerm, withEndedTerm)},
		{"the term of another master has ended", true, withAll(otherMaster, withEndedTerm)},
		{"the rule is off", false, withoutRule(rule.Relay)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t) // The last term had the epoch 7.
			report := heartbeat.Sighting{Instance: r.master.Instance, Epoch: 7, Seq: 15}
			r.b.Master = report
			c.vary(r)

			r.receiveFrom(r.b, heartbeat.KindHeartbeat)
			c.check(t, "follows the report", r.followed.Sighting == report)
		})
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
		t.Run(claimDescriptions[kind], func(t *testing.T) {
			r := claimingRig(t, kind)
			r.b.Master = heartbeat.Sighting{Instance: heartbeat.InstanceID{0x70}, Epoch: 9, Seq: 1}

			r.receiveFrom(r.b, heartbeat.KindHeartbeat)
			if r.state != want {
				t.Errorf("%s: state = %v, want %v", claimDescriptions[kind], r.state, want)
			}
		})
	}
}

// The master's own packets have announced 20 retries of 1 s. A report from b, which has 5, does not shorten that.
func TestReportedMasterKeepsTheLeaseOfItsOwnPackets(t *testing.T) {
	r := followingRig(t)
	r.master.Retries = 20
	r.b.Master = heartbeat.Sighting{Instance: r.master.Instance, Epoch: 7, Seq: 15}

	r.receiveFrom(r.b, heartbeat.KindHeartbeat)
	if got := r.View(r.now).FollowLease; got != 20*time.Second {
		t.Errorf("lease of the master = %v, want 20s", got)
	}
}
