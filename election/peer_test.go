package election

import (
	"fmt"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// An acknowledgement carries only the low 32 bits of a sequence number. The machine sends five packets from the number
// start on, one a second, and must find the time of each.
func TestAcknowledgementFindsItsPacketBeyond32Bits(t *testing.T) {
	cfg := Config{Self: heartbeat.InstanceID{1}, Name: "a", Delay: time.Second, Retries: 5}
	for _, start := range []uint64{1, 200, 1<<32 - 2, 1 << 32, 1<<32 + 1, 1<<40 - 1} {
		t.Run(fmt.Sprint("start=", start), func(t *testing.T) {
			m, err := New(cfg, State{}, time.Hour)
			if err != nil {
				t.Fatal(err)
			}

			m.lastSentSeq = start - 1
			for i := range time.Duration(5) {
				m.now = time.Hour + i*time.Second
				m.packetsInUse, m.recipients = 0, nil
				m.sendEverywhere(heartbeat.KindHeartbeat)
			}

			for i := range uint64(5) {
				p := &peer{}
				m.recordAck(p, uint32(start+i))
				if want := time.Hour + time.Duration(i)*time.Second; !p.hasAcked || p.ackedPacketSentAt != want {
					t.Errorf("from %d: packet %d left at %v (%v), want %v",
						start, start+i, p.ackedPacketSentAt, p.hasAcked, want)
				}
			}
			p := &peer{}
			m.recordAck(p, uint32(start+5))
			if p.hasAcked {
				t.Errorf("from %d: an echo of a packet that was never sent", start)
			}
		})
	}
}

// withRestartedSlave adds a newer process of the slave.
func withRestartedSlave(r *rig) { r.add("b") }

func TestTwoWayContactNeedsALivePeerAndItsAcknowledgement(t *testing.T) {
	noAck := func(r *rig) {
		r.b.hasAcked = false
		r.b.ackedPacketSentAt = 0
	}

	for _, c := range []rigCase[bool]{
		{"a live peer", true, unchanged},
		{"a peer that has left", false, withDepartedSlave},
		{"no acknowledgement yet", false, noAck},
	} {
		t.Run(c.name, func(t *testing.T) {
			// The clock has just started, so an unset time of 0 must not pass for a recent acknowledgement.
			r := bootedRig(t)
			r.pass(time.Second)
			r.b = r.add("b")
			c.vary(r)
			c.check(t, "in contact", r.inTwoWayContact(r.b))
		})
	}
}

// The table has as many departed peers as it may. The peer b has been silent for longer, but has not said goodbye.
func TestNewPeerReplacesTheInactiveOneThatWasSilentLongest(t *testing.T) {
	r := slaveRig(t)
	for i := range byte(maxInactivePeers) {
		r.add(fmt.Sprint("x", i)).left = true
	}
	inactive := r.peers[len(r.peers)/2]
	r.silenceFor(time.Second, inactive)
	r.silenceFor(time.Minute, r.b)

	r.add("d")
	if r.peer(inactive.Instance) != nil {
		t.Error("the inactive peer that was silent longest is still known")
	}
	if r.peer(r.b.Instance) == nil {
		t.Error("a peer that is presumed to be running was forgotten")
	}
}

func TestPeerIsMissingOnlyIfItVanishedWithoutAnExplanation(t *testing.T) {
	removed := func(r *rig) {
		r.cfg.Members.Removals = []Removal{{Member: r.b.seat().Machine(), Final: true}}
	}

	for _, c := range []rigCase[bool]{
		{"a silent peer", true, unchanged},
		{"a live peer", false, func(r *rig) { r.renewContact(r.b) }},
		{"a peer that was never in contact", false, func(r *rig) { r.b.hadTwoWayContact = false }},
		{"a peer that has left", false, withDepartedSlave},
		{"a peer that has restarted", false, withRestartedSlave},
		{"a peer that was removed", false, removed},
		{"the witness database", false, withSlaveAsWitness},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := slaveRig(t)
			r.pass(6 * time.Second)
			c.vary(r)
			c.check(t, "missing", r.isMissing(r.b))
		})
	}
}

func TestSilenceIsReportedUnlessThePeerIsKnownToBeGone(t *testing.T) {
	for _, c := range []rigCase[int]{
		{"a silent peer", 1, unchanged},
		{"a peer that has left", 0, withDepartedSlave},
		{"a peer that is proved dead", 0, withDeadSlave},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			r.silenceFor(3*time.Second, r.b)
			c.vary(r)

			r.tickPeers()
			c.check(t, "events", r.eventCount(EventSilent))
		})
	}
}

// The peer b has been silent for a minute. It stays a known peer, moves to the list of missing ones, or is forgotten.
func TestLongSilentPeerIsForgottenUnlessItIsAVoterThatMayReturn(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"a peer without a vote", "missing", unchanged},
		{"a voter", "known", (*rig).useQuorum},
		{"a voter that has left", "forgotten", withAll((*rig).useQuorum, withDepartedSlave)},
		{"a voter that has restarted", "forgotten", withAll((*rig).useQuorum, withRestartedSlave)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			r.silenceFor(time.Minute, r.b)
			c.vary(r)

			r.tickPeers()
			got := "forgotten"
			if r.peer(r.b.Instance) != nil {
				got = "known"
			} else if len(r.missingPeers) > 0 {
				got = "missing"
			}
			c.check(t, "the peer", got)
		})
	}
}

// The proof of a death (an obituary) is a secret whose hash the peer has sent in its packets.
func TestPeerIsProvedDeadOnceAndOnlyByItsOwnSecret(t *testing.T) {
	for _, c := range []rigCase[int]{
		{"the right secret", 1, unchanged},
		{"a wrong secret", 0, func(r *rig) { r.b.ObitHash[0]++ }},
		{"the death is known already", 0, withDeadSlave},
		{"the rule is off", 0, withoutRule(rule.Obituary)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			c.vary(r)

			r.Step(r.now, Died{Obituary: obituaryOf(r.b)})
			c.check(t, "events", r.eventCount(EventPeerLeft))
		})
	}
}

func TestDeathOfASlaveDoesNotEndTheMastersTerm(t *testing.T) {
	r := followingRig(t)

	r.Step(r.now, Died{Obituary: obituaryOf(r.b)})
	if !r.masterLive() {
		t.Error("the slave no longer follows its master")
	}
}

func TestTermThatEndedWithAResignationDoesNotCountAsEndedByALaterDeath(t *testing.T) {
	r := followingRig(t)
	r.handleResignation(&heartbeat.Resignation{Instance: r.master.Instance, Epoch: 7}, CauseStop)

	r.handleDeath(obituaryOf(r.master), 0)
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
		t.Run(fmt.Sprint("reported=", reported), func(t *testing.T) {
			r := followingRig(t)

			r.Step(now, Died{Obituary: obituaryOf(r.master), At: reported})
			if got := r.followed.diedAt; got != want {
				t.Errorf("time of a death that was reported for %v = %v, want %v", reported, got, want)
			}
		})
	}
}

func TestTimeOfTheMastersDeathOnlyMovesBack(t *testing.T) {
	r := followingRig(t)
	for _, report := range []struct {
		name      string
		dead      *peer
		ago, want time.Duration
	}{
		{"the first report", r.master, 2 * time.Second, 2 * time.Second},
		{"a later time", r.master, time.Second, 2 * time.Second},
		{"an earlier time", r.master, 3 * time.Second, 3 * time.Second},
		{"an earlier death of another peer", r.b, 4 * time.Second, 3 * time.Second},
	} {
		r.handleDeath(obituaryOf(report.dead), r.now-report.ago)
		if got := r.now - r.followed.diedAt; got != report.want {
			t.Errorf("after %s the master died %v ago, want %v", report.name, got, report.want)
		}
	}
}

func TestOwnPacketAddsNoPeer(t *testing.T) {
	r := slaveRig(t)

	r.receive(r.nextHeartbeat(), rigAddr(0x50))
	if r.peer(r.cfg.Self) != nil {
		t.Error("this instance has become its own peer")
	}
}

func TestPacketIsDroppedIfItWasOvertakenOrItsSenderIsDead(t *testing.T) {
	overtaken := func(r *rig) { r.b.Seq += 5 }
	for _, c := range []rigCase[bool]{
		{"the next packet", true, unchanged},
		{"an overtaken packet", false, overtaken},
		{"an overtaken packet, with the rule off", true, withAll(overtaken, withoutRule(rule.Sequence))},
		{"a packet of a dead peer", false, withDeadSlave},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			packet := r.packetFrom(r.b)
			r.pass(time.Second)
			c.vary(r)

			r.receive(packet, r.b.addr)
			c.check(t, "accepted", r.b.heardAt == r.now)
		})
	}
}

// The peer b is proved dead, so its packets are dropped. The exception is a goodbye, which another instance sends for
// it when an operator forgets it.
func TestDeadPeerLeavesOnlyWithAGoodbyeOnItsBehalf(t *testing.T) {
	for kind, want := range map[heartbeat.Kind]bool{heartbeat.KindLeave: true, heartbeat.KindHeartbeat: false} {
		t.Run(fmt.Sprint("kind=", kind), func(t *testing.T) {
			r := followingRig(t)
			withDeadSlave(r)

			r.receiveFrom(r.b, kind)
			if got := r.b.left; got != want {
				t.Errorf("after a %v: the peer has left = %v, want %v", kind, got, want)
			}
		})
	}
}

func TestRepeatedGoodbyeIsReportedOnce(t *testing.T) {
	r := followingRig(t)
	for i := range 3 {
		r.receiveFrom(r.b, heartbeat.KindLeave)
		if got := r.eventCount(EventPeerLeft); got != 1 {
			t.Errorf("%d events after %d goodbyes, want 1", got, i+1)
		}
	}
}

func TestPeerJoinsWithItsFirstPacketAndWhenItReturns(t *testing.T) {
	for _, c := range []rigCase[int]{
		{"a new peer", 1, func(r *rig) { r.b.Seq = 0 }},
		{"a peer that had left", 1, withDepartedSlave},
		{"a peer that was silent", 1, func(r *rig) { r.b.silenceReported = true }},
		{"a live peer", 0, unchanged},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			c.vary(r)

			// The second packet is not reported again.
			r.receiveFrom(r.b, heartbeat.KindHeartbeat)
			r.receiveFrom(r.b, heartbeat.KindHeartbeat)
			c.check(t, "events", r.eventCount(EventPeerJoined))
		})
	}
}

// A slave backs off when a peer claims. The field asks is the epoch for which the packet requests votes, or 0.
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
		t.Run(fmt.Sprintf("kind=%v,state=%v,asks=%v", c.kind, c.state, c.asks), func(t *testing.T) {
			r := slaveRig(t)
			r.c.State = c.state
			r.c.Asks = c.asks

			r.receiveFrom(r.c, c.kind)
			if got := r.c.backoffUntil > r.now; got != c.want {
				t.Errorf("backs off = %v, want %v", got, c.want)
			}
		})
	}
}

func TestSlaveWaitsOnlyWhileAPeersFirstClaimLasts(t *testing.T) {
	r := slaveRig(t)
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
		packet := r.packetFrom(r.c)
		packet.Kind = step.kind
		packet.State = step.state

		r.receive(packet, r.c.addr)
		if got := max(0, r.c.backoffUntil-r.now); got != step.want {
			t.Errorf("after %s the slave waits for %v, want %v", step.name, got, step.want)
		}
	}
}

// The peer c was listening, and its next packet says that it is a slave.
func TestOtherChangesOfStateAreNoAttemptsToBecomeMaster(t *testing.T) {
	r := slaveRig(t)
	packet := r.packetFrom(r.c)
	r.c.State = heartbeat.StateListening

	r.receive(packet, r.c.addr)
	if got := r.c.claimAttempts; got != 0 {
		t.Errorf("attempts of a peer that has become a slave = %d, want 0", got)
	}
}

func TestFirstPacketFromAPeerEndsTheSoloStateOnDisk(t *testing.T) {
	r := followingRig(t)
	r.disk.Solo = true

	out := r.Step(r.now, Received{Packet: r.packetFrom(r.b), From: r.b.addr})
	if out.Save == nil || out.Save.Solo {
		t.Errorf("state to save = %+v, want one that is not solo", out.Save)
	}
}

// A voter that has just restarted (FlagEmbargo) may still be bound by an earlier vote. Its vote counts only if that one
// was for this master too.
func TestVoteCountsIfItIsForThisInstanceAndItsVoterMayGiveIt(t *testing.T) {
	restarted := func(r *rig) { r.b.Flags |= heartbeat.FlagEmbargo }
	votedBeforeRestart := func(r *rig) {
		previous := r.add("b2")
		previous.Node = r.b.Node
		previous.votedOnSeq = r.lastSentSeq
	}

	for _, c := range []rigCase[bool]{
		{"a vote for this instance", true, unchanged},
		{"a vote for another instance", false, func(r *rig) { r.b.Promise.Instance = r.c.Instance }},
		{"a new vote of a restarted voter", false, restarted},
		{"a renewed vote of a restarted voter", true, withAll(restarted, votedBeforeRestart)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			r.useQuorum()
			r.b.Promise = heartbeat.Sighting{Instance: r.cfg.Self, Epoch: 7, Seq: r.lastSentSeq}
			c.vary(r)

			r.receiveFrom(r.b, heartbeat.KindGrant)
			c.check(t, "the vote counts", r.b.votedOnSeq > 0)
		})
	}
}

func TestLongerLogOfAPeerIsRecordedUntilTheWorkStarts(t *testing.T) {
	for _, c := range []rigCase[uint64]{
		{"a claimer", 3, withState(heartbeat.StateClaiming)},
		{"an opening master", 3, withState(heartbeat.StateOpening)},
		{"a working master", 0, unchanged},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			r.b.Log = heartbeat.LogPos{Epoch: 6, N: 3}
			c.vary(r)

			r.receiveFrom(r.b, heartbeat.KindHeartbeat)
			c.check(t, "last record to copy", r.b.longerLogEnd.N)
		})
	}
}

func TestIsolationEndsWhenAPeerAcknowledgesARecentPacket(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a recent packet", false, unchanged},
		{"an old packet", true, withTimePassed(6 * time.Second)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := slaveRig(t)
			r.isolated = true
			c.vary(r)

			r.receiveFrom(r.b, heartbeat.KindHeartbeat)
			c.check(t, "isolated", r.isolated)
		})
	}
}

func TestRestartedPeerIsRemovedFromTheMissingOnes(t *testing.T) {
	r := followingRig(t)
	r.missingPeers = []*peer{{Packet: heartbeat.Packet{Node: r.b.Node}}}
	r.b.Seq = 0

	r.receiveFrom(r.b, heartbeat.KindHeartbeat)
	if got := len(r.missingPeers); got != 0 {
		t.Errorf("%d peers are missing, want none", got)
	}
}

func TestDifferentSettingsOfAPeerAreReported(t *testing.T) {
	sameLease := func(r *rig) {
		r.b.Delay = 500 * time.Millisecond
		r.b.Retries = 10
	}

	for _, c := range []rigCase[int]{
		{"the same settings", 0, unchanged},
		{"another quorum", 1, func(r *rig) { r.b.Quorum = 2 }},
		{"another delay with the same lease", 1, sameLease},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			c.vary(r)

			r.receiveFrom(r.b, heartbeat.KindHeartbeat)
			c.check(t, "events", r.eventCount(EventSettings))
		})
	}
}

func TestPacketDoesNotMakeAUsedStateDirectoryNew(t *testing.T) {
	r := followingRig(t)

	r.receiveFrom(r.b, heartbeat.KindHeartbeat)
	if r.stateDirIsNew {
		t.Error("the state directory counts as new after a packet from a peer without a log")
	}
}

// The latest known term has the epoch 7. A claim of the epoch 9 is no term yet.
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
		t.Run(c.name, func(t *testing.T) {
			r := slaveRig(t)
			c.packet.Instance = r.c.Instance

			r.learnEpochs(&c.packet)
			if got := r.disk.Reigned; got != c.want {
				t.Errorf("epoch of the latest term = %d, want %d", got, c.want)
			}
		})
	}
}
