package election_test

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// The slave cannot become master itself. It reports the loss of its master as an EventMaster without a peer.
func TestMasterThatReturnsAfterASilenceIsReportedAgain(t *testing.T) {
	w, n, itsMaster := slaveWithMaster(t, witness)
	w.run(2 * down)
	if n.events[len(n.events)-1].Type != election.EventMaster || !n.events[len(n.events)-1].Peer.IsZero() {
		t.Fatalf("events %q, want: no master", n.eventTypes())
	}

	n.clear()
	itsMaster.send(heartbeat.KindHeartbeat)
	n.want(slave, noPackets, emitted("peer.joined master"), guardClosed)
	if n.events[1].Peer != itsMaster.id() {
		t.Error("does not name the master")
	}
}

// Heartbeats acknowledge the peers of a large cluster in turn. A packet to one peer must not use up such a turn.
func TestRotationCountsBroadcastsOnly(t *testing.T) {
	const slaves = 78

	w := newWorld(t)
	n := w.node(200, quorum(2), witness)
	itsMaster := w.fake(199).masterOfEpoch(7)
	itsMaster.p.Quorum = 2
	for i := range byte(slaves) {
		f := w.slave(i + 1)
		f.p.Quorum, f.p.Votes, f.p.Node = 2, 0, heartbeat.NodeID{i + 1}
		f.next = w.now + 2*delay
	}
	w.run(down + delay + delay/2)

	// After each of its heartbeats, the instance sends a vote to the master alone.
	acknowledged := map[[8]byte]bool{}
	for range 8 {
		n.clear()
		for len(n.sent) == 0 {
			w.run(flight)
		}
		itsMaster.send(heartbeat.KindHeartbeat) // answered by a grant, each time
		n.lastSent(heartbeat.KindGrant)
		for _, p := range n.sent {
			if p.Kind == heartbeat.KindHeartbeat {
				for _, h := range p.Heard {
					acknowledged[h.Instance] = true
				}
			}
		}
	}

	if len(acknowledged) < slaves+1 {
		t.Errorf("eight heartbeats name %d peers, want all %d", len(acknowledged), slaves+1)
	}
}

// An objection goes to heartbeat.MaxHeard peers, among them the claimer. Claims and a master's packets go to all.
func TestLargeClusterUnicastsClaimsToAllAndObjectionsToSome(t *testing.T) {
	const slaves = 78
	w := newWorld(t)
	n := w.node(200)
	oldMaster := w.fake(199).masterOfEpoch(7)
	oldMaster.live = true
	for i := range byte(slaves) {
		w.slave(i + 1).p.Flags |= heartbeat.FlagDrained
	}
	w.run(down + delay)
	n.clear()

	// A peer claims while the master is alive, so this slave objects with a heartbeat.
	claimer := w.fake(190).claimEpoch(8)
	claimer.send(heartbeat.KindClaim)
	if n.kinds() != "heartbeat" || len(n.to[0]) != heartbeat.MaxHeard || !slices.Contains(n.to[0], claimer.addr) {
		t.Errorf("to a claim beside a live master: %q, by unicast to %v", n.kinds(), n.to)
	}

	// The master falls silent, so this instance claims and wins.
	claimer.stepDown().send(heartbeat.KindLeave)
	oldMaster.live = false
	n.clear()
	n.runUntil(master, 4*down)
	w.run(delay)
	for i, p := range n.sent {
		if (p.Kind == heartbeat.KindClaim || p.State.Reigns()) && len(n.to[i]) < slaves {
			t.Errorf("%v of a %v goes to %d by unicast, want all %d", p.Kind, p.State, len(n.to[i]), slaves)
		}
	}
}

// After a start or a freeze, an instance listens for a master before it claims. Proof of its master's death ends that
// wait only after a start. While the instance was frozen, another one may have become master.
func TestMastersDeathEndsTheListeningAfterAStartButNotAfterAFreeze(t *testing.T) {
	t.Run("young", func(t *testing.T) {
		w := newWorld(t)
		m := w.fake(high).masterOfEpoch(7)
		m.live = true
		w.run(3 * delay)
		n := w.node(me)
		w.run(2 * delay)
		m.live = false
		n.step(election.Died{Obituary: m.obituary()})
		if took := n.runUntil(claiming, down); took > n.m.Timers().Short+flight {
			t.Errorf("claims after %v, want at most %v", took, n.m.Timers().Short)
		}
	})
	t.Run("thawed", func(t *testing.T) {
		w, n, m := slaveWithMaster(t)
		w.slave(low).p.Flags |= heartbeat.FlagDrained // it hears others, so it is not isolated
		n.frozen = true
		w.run(2 * down)
		n.frozen = false
		n.step(election.Died{Obituary: m.obituary()})
		if took := n.runUntil(claiming, 2*down); took < down-delay {
			t.Errorf("claims %v after it was frozen, want %v of listening", took, down)
		}
	})
}

// The master and its successor have both died. Only then does a peer report that the successor was master.
func TestReportOfADeadSuccessorDoesNotDelayTheClaim(t *testing.T) {
	w, n, oldMaster := slaveWithMaster(t)
	witness := w.slave(low + 1)
	witness.p.Flags = 0
	successor := w.slave(low)
	w.run(delay)

	successor.live = false
	n.step(election.Died{Obituary: oldMaster.obituary()})
	n.step(election.Died{Obituary: successor.obituary()})
	witness.send(heartbeat.KindHeartbeat, sees(successor.masterOfEpoch(8), successor.p.Seq+1))

	if took := n.runUntil(claiming, 2*down); took > delay {
		t.Errorf("claims after %v, want at most %v", took, delay)
	}
}

// A slave objects to a claim against its live master with a heartbeat, which goes to only part of a large cluster.
// Three objections together reach all slaves, the master and the claimer.
func TestObjectionsAreUnicastToAllPeersInTurn(t *testing.T) {
	const slaves = 78
	w := newWorld(t)
	n := w.node(200)
	w.fake(199).masterOfEpoch(7).live = true
	for i := range byte(slaves) {
		w.slave(i + 1).p.Flags |= heartbeat.FlagDrained
	}
	w.run(down + delay)
	n.clear()

	claimer := w.fake(190).claimEpoch(8)
	for range 3 {
		claimer.send(heartbeat.KindClaim)
		w.run(delay)
	}

	reached := map[netip.AddrPort]bool{}
	for i, p := range n.sent {
		if p.Kind == heartbeat.KindHeartbeat && len(n.to[i]) > 1 { // A heartbeat to one peer is no objection.
			for _, a := range n.to[i] {
				reached[a] = true
			}
		}
	}
	if len(reached) != slaves+2 {
		t.Errorf("three objections went to %d peers, want all %d", len(reached), slaves+2)
	}
}

// The master leaves. Slaves claim one slot apart, and the first adds little jitter, whatever its random seed is.
func TestFirstSlaveClaimsWithinATwentiethOfASlot(t *testing.T) {
	const slot = delay / 5

	for seed := range uint64(20) {
		_, n, m := slaveWithMaster(t, func(c *election.Config, _ *election.State) { c.Seed = seed })
		m.stepDown().send(heartbeat.KindLeave)
		if took := n.runUntil(claiming, down); took > slot/20+flight {
			t.Fatalf("claims after %v, want %v at most", took, slot/20)
		}
	}
}

// All peers learn of the death at once, and a large cluster reads its multicast packets with a delay.
func TestWaitForObjectionsAfterADeathGrowsInALargeCluster(t *testing.T) {
	for many, least := range map[int]time.Duration{
		19: delay / 20, // the same as in a small cluster
		20: delay / 8,
		70: 142 * time.Millisecond, // 2 ms for each peer
	} {
		t.Run(fmt.Sprint("slaves=", many), func(t *testing.T) {
			w, n, m := slaveWithMaster(t)
			for i := range many {
				w.slave(byte(i + 1)).p.Flags |= heartbeat.FlagDrained
			}
			w.run(down)
			n.step(election.Died{Obituary: m.obituary()})
			n.runUntil(claiming, delay)
			if took := n.runUntil(master, delay); took < least || took > least+2*flight {
				t.Errorf("%d peers: opens %v after its claim, want %v", many+1, took, least)
			}
		})
	}
}

// crowd delivers a heartbeat of each instance with a number in [from, to). With echo, they acknowledge n.
func crowd(n *node, from, to int, echo bool) {
	for i := from; i < to; i++ {
		f := &fake{w: n.w, addr: address(byte(i)), deaf: !echo}
		f.p = heartbeat.Packet{
			State: slave, Flags: heartbeat.FlagCandidate, Name: "x", Delay: delay, Retries: retries, Seq: uint64(i),
		}
		binary.BigEndian.PutUint32(f.p.Instance[:], uint32(i+1))
		binary.BigEndian.PutUint32(f.p.Node[:], uint32(i+1))
		f.send(heartbeat.KindHeartbeat)
	}
}

// An instance tracks at most 256 peers, and at most 64 that have not acknowledged its packets (PROTOCOL.md §4.1). Each
// call of crowd delivers heartbeats from a range of new instances.
func TestNumberOfPeersIsLimitedAndConfirmedOnesStay(t *testing.T) {
	const acknowledging, deaf = true, false

	w := newWorld(t)
	n := w.node(me)
	w.run(delay)
	crowd(n, 0, 1000, deaf)
	if got := len(n.m.View(w.now).Peers); got != 64 {
		t.Errorf("%d unconfirmed peers, want 64", got)
	}

	crowd(n, 2000, 2256, acknowledging)
	v := n.m.View(w.now)
	confirmed := 0
	for _, p := range v.Peers {
		if p.Confirmed {
			confirmed++
		}
	}
	if len(v.Peers) != 256 || confirmed != 256 {
		t.Errorf("%d peers, %d confirmed, want 256: who hears us goes before strangers", len(v.Peers), confirmed)
	}

	// The table is full, and further peers replace none.
	crowd(n, 3000, 3100, acknowledging)
	crowd(n, 5000, 5100, deaf)
	for _, p := range n.m.View(w.now).Peers {
		if i := binary.BigEndian.Uint32(p.ID[:]); i < 2000 || i > 2256 {
			t.Fatalf("peer %d drove out one that hears us", i)
		}
	}

	// Silent peers are forgotten, which makes room again.
	w.run(11 * down)
	if got := len(n.m.View(w.now).Peers); got != 0 {
		t.Errorf("%d peers after a long silence, want none", got)
	}

	crowd(n, 0, 1, acknowledging)
	if got := len(n.m.View(w.now).Peers); got != 1 {
		t.Errorf("%d peers after the table was forgotten, want 1", got)
	}
}

// A packet has room for heartbeat.MaxHeard acknowledgements. Successive heartbeats cover all peers of any cluster.
func TestHeartbeatsAcknowledgeThePeersInTurnAndTheMasterAlways(t *testing.T) {
	const leastPeersPerPacket = 31

	for _, count := range []int{5, 40, 41, 100, 250} {
		t.Run(fmt.Sprint("count=", count), func(t *testing.T) {
			w := newWorld(t)
			n := w.node(me)
			m := w.slave(high).masterOfEpoch(3)
			w.run(delay / 2)
			hearAllSlaves := func() {
				for i := range count - 1 {
					f := fake{w: w, deaf: false, addr: address(byte(i))}
					f.p = heartbeat.Packet{State: slave, Name: "x", Delay: delay, Retries: retries, Seq: uint64(w.now)}
					binary.BigEndian.PutUint32(f.p.Instance[:], uint32(i+1))
					f.send(heartbeat.KindHeartbeat)
				}
			}
			hearAllSlaves()
			n.clear()

			acks := map[[8]byte]int{}
			packets := 0
			for packets*leastPeersPerPacket < count+leastPeersPerPacket {
				w.run(delay)
				hearAllSlaves()
				for _, p := range n.sent[packets:] {
					packets++
					if len(p.Heard) > heartbeat.MaxHeard {
						t.Fatalf("%d acknowledgements, want at most %d", len(p.Heard), heartbeat.MaxHeard)
					}
					for _, h := range p.Heard {
						acks[h.Instance]++
					}
				}
			}

			if len(acks) != count {
				t.Errorf("%d packets name %d of %d peers", packets, len(acks), count)
			}
			if acks[m.id().Prefix()] != packets {
				t.Errorf("%d of %d packets name the master", acks[m.id().Prefix()], packets)
			}
		})
	}
}

// A peer is confirmed while it has acknowledged a packet that this instance sent within the timeout (down).
func TestPeerIsConfirmedOnlyWhileItAcknowledgesARecentPacket(t *testing.T) {
	w := newWorld(t)
	n := w.node(me)
	w.run(delay / 2)
	n.clear()
	for len(n.sent) == 0 {
		w.run(flight)
	}

	peer := w.fake(low)
	confirmedAfterAckOf := func(seq uint32) bool {
		peer.send(heartbeat.KindHeartbeat, func(p *heartbeat.Packet) {
			p.Heard = []heartbeat.Heard{{Instance: id(7).Prefix(), Seq: 1}, {Instance: n.cfg.Self.Prefix(), Seq: seq}}
		})
		for _, p := range n.m.View(w.now).Peers {
			if p.ID == peer.id() {
				return p.Confirmed
			}
		}
		return false
	}

	if confirmedAfterAckOf(uint32(n.seq) + 1) {
		t.Error("confirmed by a packet that was never sent")
	}
	if confirmedAfterAckOf(0) {
		t.Error("confirmed by packet 0")
	}

	old := uint32(n.seq)
	if !confirmedAfterAckOf(old) {
		t.Error("not confirmed")
	}

	w.run(down - delay - delay/2)
	if !confirmedAfterAckOf(old) {
		t.Error("not confirmed by a packet sent within T_down")
	}

	w.run(delay)
	if !confirmedAfterAckOf(old - 1) {
		t.Error("an older packet took the proof back")
	}

	w.run(2 * delay)
	if confirmedAfterAckOf(old) {
		t.Error("confirmed by a packet that left longer ago than T_down")
	}
	if !confirmedAfterAckOf(uint32(n.seq)) {
		t.Error("not confirmed by a new packet")
	}
}

// A peer has 9 retries, and this instance has 5. The difference is reported once.
func TestSaferSettingsOfAPeerAreReportedAndRespected(t *testing.T) {
	w := newWorld(t)
	n := w.node(me)
	w.run(flight)
	n.clear()

	peer := w.fake(low)
	peer.p.Retries = 9
	peer.send(heartbeat.KindHeartbeat)
	peer.send(heartbeat.KindHeartbeat)
	n.want(listening, noPackets, emitted("peer.joined settings.differ"), guardClosed)
	if got, want := n.events[1].Detail, "delay 1s × 9, quorum 0; here 1s × 5, quorum 0"; got != want {
		t.Errorf("tells %q, want %q", got, want)
	}

	// The longer lease decides how long a silent master is waited for.
	peer.masterOfEpoch(3).send(heartbeat.KindHeartbeat)
	w.run(8 * delay)
	if n.m.View(w.now).Follow.Instance != peer.id() {
		t.Error("the master is given up before its own lease is over")
	}

	peer.send(heartbeat.KindHeartbeat)
	if took := n.runUntil(claiming, 20*delay); took < 9*delay || took > 9*delay+delay/2 {
		t.Errorf("claims after %v, want the master's own 9s", took)
	}

	// And two votes are too few beside a peer that goes by a greater quorum.
	w = newWorld(t)
	n = w.node(me, quorum(2))
	w.voter(low, 3)
	w.run(4 * down)
	if n.state().Reigns() {
		t.Error("reigns by its own quorum")
	}
}

// The master's epoch rises from 7 by exactly 1000, and then by 1001.
func TestJumpOfMoreThanAThousandEpochsIsReported(t *testing.T) {
	w, n, itsMaster := slaveWithMaster(t)
	itsMaster.masterOfEpoch(1007).send(heartbeat.KindHeartbeat)
	n.want(slave, noPackets, emitted("master"), guardClosed)

	n.clear()
	itsMaster.masterOfEpoch(2008).send(heartbeat.KindHeartbeat)
	n.want(slave, noPackets, emitted("epoch.jump master"), guardClosed)
	if e := n.events[0]; e.Epoch != 2008 || e.Peer != itsMaster.id() {
		t.Errorf("event %+v, want the master and its epoch 2008", e)
	}

	// A new start knows no epoch, so it cannot jump.
	newcomer := w.node(low)
	itsMaster.masterOfEpoch(9000).send(heartbeat.KindHeartbeat)
	if countEvents(newcomer, election.EventEpochJump) != 0 {
		t.Error("alarm at the first epoch heard")
	}

	// An epoch of 2^63 or more is no packet at all.
	itsMaster.p.Epoch = 1 << 63
	p := itsMaster.p
	p.Kind = heartbeat.KindHeartbeat
	if _, err := w.codec.Seal(nil, &p); err == nil {
		t.Error("epoch 2^63 can be sent")
	}
}

func TestOnlyTheMastersSilenceIsReportedWithAnEpoch(t *testing.T) {
	w, n, itsMaster := slaveWithMaster(t)
	otherSlave := w.slave(7)
	w.run(2 * delay)
	n.clear()

	itsMaster.live, otherSlave.live = false, false
	w.run(down * 3 / 4)

	wantEpochs := map[heartbeat.InstanceID]uint64{itsMaster.id(): itsMaster.p.Epoch, otherSlave.id(): 0}
	for _, e := range n.events {
		if e.Type == election.EventSilent {
			if epoch, ok := wantEpochs[e.Peer]; !ok || e.Epoch != epoch {
				t.Errorf("event %+v, want epoch %d", e, epoch)
			}
			delete(wantEpochs, e.Peer)
		}
	}
	if len(wantEpochs) > 0 {
		t.Errorf("no silence was reported for %v", wantEpochs)
	}
}

func TestSilenceReturnAndGoodbyeOfAPeerAreEachReportedOnce(t *testing.T) {
	w, n, peer, _ := masterWithSlaves(t)
	peer.p.Cache = address(77)
	peer.send(heartbeat.KindHeartbeat)

	// The peer falls silent.
	peer.live = false
	w.run(down)
	if countEvents(n, election.EventSilent) != 1 {
		t.Fatalf("events %q, want one peer.silent", n.eventTypes())
	}
	if e := n.events[0]; e.Peer != peer.id() || e.Addr != address(77) || e.Name != peer.p.Name {
		t.Errorf("event %+v, want the peer's id, cache address and name", e)
	}

	// It returns.
	n.clear()
	peer.send(heartbeat.KindHeartbeat)
	n.want(master, noPackets, emitted("peer.joined"), guardOpen)

	// Refused connections add no event, and two goodbyes add one.
	n.step(election.Refused{Peer: peer.id()}) // it is not silent
	n.step(election.Refused{Peer: id(1)})     // nobody knows it
	peer.send(heartbeat.KindLeave)
	peer.send(heartbeat.KindLeave)
	n.want(master, noPackets, emitted("peer.joined peer.left"), guardOpen)
	w.run(time.Second)
}

// Only an instance that has known a master and a peer expects peers after a restart.
func TestWaitsForPeersOnlyAfterATerm(t *testing.T) {
	waitsAlone := func(c *election.Config, _ *election.State) { c.AloneWait = time.Minute }
	for lastTerm, want := range map[uint64]heartbeat.State{0: heartbeat.StateMaster, 1: heartbeat.StateSlave} {
		t.Run(fmt.Sprint("lastTerm=", lastTerm), func(t *testing.T) {
			w := newWorld(t)
			n := w.node(me, saved(election.State{MaxEpoch: 1, Reigned: lastTerm}), waitsAlone)

			w.run(2 * down)
			if got := n.state(); got != want {
				t.Errorf("after the term %d the state is %v, want %v", lastTerm, got, want)
			}
		})
	}
}

// As many peers as the table has room for join and leave. A master that appears afterwards is still followed.
func TestPeersThatHaveLeftMakeRoomForNewOnes(t *testing.T) {
	const maxPeers = 256

	w := newWorld(t)
	n := w.node(me)
	w.run(down + 3*delay)
	n.step(election.Drain{})

	for i := range maxPeers {
		f := w.fake(low)
		binary.BigEndian.PutUint32(f.p.Instance[:], uint32(i+1000))
		f.send(heartbeat.KindHeartbeat)
		f.send(heartbeat.KindHeartbeat)
		f.send(heartbeat.KindLeave)
		w.run(10 * time.Millisecond)
	}

	newMaster := w.fake(high).masterOfEpoch(7)
	newMaster.live = true
	w.run(10 * delay)
	if v := n.m.View(w.now); v.Follow.Instance != newMaster.id() {
		t.Errorf("follows %v, want the master %v", v.Follow.Instance, newMaster.id())
	}
}

// A second master with a greater epoch appears, which acknowledges no packet. No peer acknowledges this master's
// packets, so the fault may be its own, and not the rival's.
func TestUnacknowledgedMasterYieldsToADeafRival(t *testing.T) {
	w, n, a, b := masterWithSlaves(t)
	a.deaf, b.deaf = true, true
	w.run(2 * down)

	rival := w.slave(high + 1).masterOfEpoch(9)
	rival.deaf = true
	w.run(4 * delay)
	if n.state().Reigns() || countEvents(n, election.EventDeafPeer) > 0 {
		t.Errorf("state %v, events %q, want no term and no report of a deaf peer", n.state(), n.eventTypes())
	}
}

func TestReportOfADeadMasterIsIgnored(t *testing.T) {
	w, n, m := slaveWithMaster(t)
	n.step(election.Died{Obituary: m.obituary()})
	w.fake(low).send(heartbeat.KindHeartbeat, sees(m, m.p.Seq+3))
	if !n.m.View(w.now).Follow.Instance.IsZero() {
		t.Error("the slave follows a master that is proved dead")
	}
}

// Replayed packets of an earlier master never acknowledge the present master, which therefore stays.
func TestRecordingDeposesNobody(t *testing.T) {
	w, n, peer, _ := masterWithSlaves(t)
	replayed := w.fake(low - 1).masterOfEpoch(1) // before ours
	replayed.live = true
	w.cut = func(from, to netip.AddrPort) bool { return to == replayed.addr }
	replayed.too = []heartbeat.Heard{{Instance: peer.id().Prefix(), Seq: 1}}

	w.run(4 * down)
	n.wantState(master)
	if countEvents(n, election.EventDeafPeer) == 0 {
		t.Error("the deaf peer was not reported")
	}
}
