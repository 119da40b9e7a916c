package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// rigWithRestartedSlave adds a newer process of the slave.
func rigWithRestartedSlave(r *peerRig) { r.meet(0x21).Node = r.slave.Node }

func TestTwoWayContactNeedsALivePeerAndItsAcknowledgement(t *testing.T) {
	noAck := func(r *peerRig) {
		r.slave.hasAcked = false
		r.slave.ackedPacketSentAt = 0
	}

	for _, c := range []peerCase[bool]{
		{"a live peer", rigUnchanged, true},
		{"a peer that has left", rigWithDepartedSlave, false},
		{"no acknowledgement yet", noAck, false},
	} {
		// The clock has just started, so an unset time of 0 must not pass for a recent acknowledgement.
		r := bootedPeerRig(t)
		r.pass(time.Second)
		r.slave = r.meet(0x20)
		c.vary(r)
		c.check(t, "in contact", r.inTwoWayContact(r.slave))
	}
}

func TestNewPeerReplacesTheInactiveOneThatWasSilentLongest(t *testing.T) {
	r := masterlessPeerRig(t)
	for i := range byte(maxInactivePeers) {
		r.meet(0xa0 + i).left = true
	}
	inactive := r.peer(heartbeat.InstanceID{0xb0})
	r.silence(time.Second, inactive)
	r.silence(time.Minute, r.slave)

	r.meet(0x30)
	if r.peer(inactive.Instance) != nil {
		t.Error("the inactive peer that was silent longest is still known")
	}
	if r.peer(r.slave.Instance) == nil {
		t.Error("a peer that is presumed to be running was forgotten")
	}
}

func TestPeerIsMissingOnlyIfItVanishedWithoutAnExplanation(t *testing.T) {
	removed := func(r *peerRig) {
		r.cfg.Members.Removals = []Removal{{Member: r.slave.seat().Machine(), Final: true}}
	}

	for _, c := range []peerCase[bool]{
		{"a silent peer", rigUnchanged, true},
		{"a live peer", func(r *peerRig) { r.renewContact(r.slave) }, false},
		{"a peer that was never in contact", func(r *peerRig) { r.slave.hadTwoWayContact = false }, false},
		{"a peer that has left", rigWithDepartedSlave, false},
		{"a peer that has restarted", rigWithRestartedSlave, false},
		{"a peer that was removed", removed, false},
		{"the witness database", rigWithSlaveAsWitness, false},
	} {
		r := masterlessPeerRig(t)
		r.pass(6 * time.Second)
		c.vary(r)
		c.check(t, "missing", r.isMissing(r.slave))
	}
}

func TestSilenceIsReportedUnlessThePeerIsKnownToBeGone(t *testing.T) {
	for _, c := range []peerCase[int]{
		{"a silent peer", rigUnchanged, 1},
		{"a peer that has left", rigWithDepartedSlave, 0},
		{"a peer that is proved dead", rigWithDeadSlave, 0},
	} {
		r := followingPeerRig(t)
		r.silence(3*time.Second, r.slave)
		c.vary(r)

		r.tickPeers()
		c.check(t, "events", r.eventCount(EventSilent))
	}
}

func TestLongSilentPeerIsForgottenUnlessItIsAVoterThatMayReturn(t *testing.T) {
	for _, c := range []peerCase[string]{
		{"a peer without a vote", rigUnchanged, "missing"},
		{"a voter", rigWithQuorum, "known"},
		{"a voter that has left", rigWithAll(rigWithQuorum, rigWithDepartedSlave), "forgotten"},
		{"a voter that has restarted", rigWithAll(rigWithQuorum, rigWithRestartedSlave), "forgotten"},
	} {
		r := followingPeerRig(t)
		r.silence(time.Minute, r.slave)
		c.vary(r)

		r.tickPeers()
		got := "forgotten"
		if r.peer(r.slave.Instance) != nil {
			got = "known"
		} else if len(r.missingPeers) > 0 {
			got = "missing"
		}
		c.check(t, "the peer", got)
	}
}

func TestPeerIsProvedDeadOnceAndOnlyByItsOwnSecret(t *testing.T) {
	for _, c := range []peerCase[int]{
		{"the right secret", rigUnchanged, 1},
		{"a wrong secret", func(r *peerRig) { r.slave.ObitHash[0]++ }, 0},
		{"the death is known already", rigWithDeadSlave, 0},
		{"the rule is off", rigWithout(RuleObituary), 0},
	} {
		r := followingPeerRig(t)
		c.vary(r)

		r.Step(r.now, Died{Obituary: peerRigObituary(r.slave)})
		c.check(t, "events", r.eventCount(EventPeerLeft))
	}
}

func TestDeathOfASlaveDoesNotEndTheMastersTerm(t *testing.T) {
	r := followingPeerRig(t)

	r.Step(r.now, Died{Obituary: peerRigObituary(r.slave)})
	if !r.masterLive() {
		t.Error("the slave no longer follows its master")
	}
}

func TestTermThatEndedWithAResignationDoesNotCountAsEndedByALaterDeath(t *testing.T) {
	r := followingPeerRig(t)
	r.handleResignation(&heartbeat.Resignation{Instance: r.master.Instance, Epoch: 7}, CauseStop)

	r.handleDeath(peerRigObituary(r.master), 0)
	if r.masterProvedDead() {
		t.Error("the term counts as ended by the master's death")
	}
}

func TestUnknownOrFutureTimeOfDeathIsNow(t *testing.T) {
	const now = time.Hour
	for reported, want := range map[time.Duration]time.Duration{
		now - time.Second: now - time.Second,
		now + time.Second: now,
		0:                 now,
	} {
		r := followingPeerRig(t)

		r.Step(now, Died{Obituary: peerRigObituary(r.master), At: reported})
		if got := r.followed.diedAt; got != want {
			t.Errorf("time of a death that was reported for %v = %v, want %v", reported, got, want)
		}
	}
}

func TestTimeOfTheMastersDeathOnlyMovesBack(t *testing.T) {
	r := followingPeerRig(t)
	for _, report := range []struct {
		name      string
		dead      *peer
		ago, want time.Duration
	}{
		{"the first report", r.master, 2 * time.Second, 2 * time.Second},
		{"a later time", r.master, time.Second, 2 * time.Second},
		{"an earlier time", r.master, 3 * time.Second, 3 * time.Second},
		{"an earlier death of another peer", r.slave, 4 * time.Second, 3 * time.Second},
	} {
		r.handleDeath(peerRigObituary(report.dead), r.now-report.ago)
		if got := r.now - r.followed.diedAt; got != report.want {
			t.Errorf("after %s the master died %v ago, want %v", report.name, got, report.want)
		}
	}
}
