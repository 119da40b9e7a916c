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

func TestMasterThatReturnsAfterASilenceIsReportedAgain(t *testing.T) {
	w, n, m := slaveWithMaster(t, witness)
	w.run(2 * down)
	if n.events[len(n.events)-1].Type != election.EventMaster || !n.events[len(n.events)-1].Peer.IsZero() {
		t.Fatalf("events %q, want: no master", n.eventTypes())
	}

	n.clear()
	m.send(heartbeat.KindHeartbeat)
	n.want(slave, noPackets, emitted("peer.joined master"), guardClosed)
	if n.events[1].Peer != m.id() {
		t.Error("does not name the master")
	}
}

// Heartbeats acknowledge the peers of a large cluster in turn. A packet to one peer must not use up such a turn.
func TestRotationCountsBroadcastsOnly(t *testing.T) {
	w := newWorld(t)
	n := w.node(200, quorum(2), witness)
	m := w.fake(199).masterOfEpoch(7)
	m.p.Quorum = 2
	for i := range byte(78) {
		f := w.slave(i + 1)
		f.p.Quorum, f.p.Votes, f.p.Node = 2, 0, heartbeat.NodeID{i + 1}
		f.next = w.now + 2*delay
	}
	w.run(down + delay + delay/2)
	named := map[[8]byte]bool{}
	for range 8 {
		n.clear()
		for len(n.sent) == 0 {
			w.run(flight)
		}
		m.send(heartbeat.KindHeartbeat) // answered by a grant, each time
		n.lastSent(heartbeat.KindGrant)
		for _, p := range n.sent {
			if p.Kind == heartbeat.KindHeartbeat {
				for _, h := range p.Heard {
					named[h.Instance] = true
				}
			}
		}
	}
	if len(named) < 79 {
		t.Errorf("eight heartbeats name %d peers, want all 79", len(named))
	}
}

// An objection goes to heartbeat.MaxHeard peers, among them the claimer. Claims and a master's packets go to all.
func TestLargeClusterUnicastsClaimsToAllAndObjectionsToSome(t *testing.T) {
	const slaves = 78
	w := newWorld(t)
	n := w.node(200)
	m := w.fake(199).masterOfEpoch(7)
	m.live = true
	for i := range byte(slaves) {
		w.slave(i + 1).p.Flags |= heartbeat.FlagDrained
	}
	w.run(down + delay)
	n.clear()
	claimer := w.fake(190).claimEpoch(8)
	claimer.send(heartbeat.KindClaim)
	if n.kinds() != "heartbeat" || len(n.to[0]) != heartbeat.MaxHeard || !slices.Contains(n.to[0], claimer.addr) {
		t.Errorf("to a claim beside a live master: %q, by unicast to %v", n.kinds(), n.to)
	}

	claimer.stepDown().send(heartbeat.KindLeave)
	m.live = false
	n.clear()
	n.runUntil(master, 4*down)
	w.run(delay)
	for i, p := range n.sent {
		if (p.Kind == heartbeat.KindClaim || p.State.Reigns()) && len(n.to[i]) < slaves {
			t.Errorf("%v of a %v goes to %d by unicast, want all %d", p.Kind, p.State, len(n.to[i]), slaves)
		}
	}
}

// While the instance was frozen, another one may have become master.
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
	w, n, m := slaveWithMaster(t)
	witness := w.slave(low + 1)
	witness.p.Flags = 0
	successor := w.slave(low)
	w.run(delay)
	successor.live = false
	n.step(election.Died{Obituary: m.obituary()})
	n.step(election.Died{Obituary: successor.obituary()})
	witness.send(heartbeat.KindHeartbeat, sees(successor.masterOfEpoch(8), successor.p.Seq+1))
	if took := n.runUntil(claiming, 2*down); took > delay {
		t.Errorf("claims after %v", took)
	}
}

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
	told := map[netip.AddrPort]bool{}
	for i, p := range n.sent {
		if p.Kind == heartbeat.KindHeartbeat && len(n.to[i]) > 1 { // A heartbeat to one peer is no objection.
			for _, a := range n.to[i] {
				told[a] = true
			}
		}
	}
	if len(told) != slaves+2 {
		t.Errorf("three objections went to %d peers, want all %d", len(told), slaves+2)
	}
}

func TestFirstSlaveClaimsWithinATwentiethOfASlot(t *testing.T) {
	for seed := range uint64(20) {
		_, n, m := slaveWithMaster(t, func(c *election.Config, _ *election.State) { c.Seed = seed })
		m.stepDown().send(heartbeat.KindLeave)
		if took := n.runUntil(claiming, down); took > delay/5/20+flight {
			t.Fatalf("claims after %v, want %v at most", took, delay/5/20)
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

// PROTOCOL.md §4.1 has the limits.
func TestNumberOfPeersIsLimitedAndConfirmedOnesStay(t *testing.T) {
	w := newWorld(t)
	n := w.node(me)
	w.run(delay)
	crowd(n, 0, 1000, false)
	if got := len(n.m.View(w.now).Peers); got != 64 {
		t.Errorf("%d unconfirmed peers, want 64", got)
	}

	crowd(n, 2000, 2256, true)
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

	crowd(n, 3000, 3100, true)
	crowd(n, 5000, 5100, false)
	for _, p := range n.m.View(w.now).Peers {
		if i := binary.BigEndian.Uint32(p.ID[:]); i < 2000 || i > 2256 {
			t.Fatalf("peer %d drove out one that hears us", i)
		}
	}
	w.run(11 * down)
	if got := len(n.m.View(w.now).Peers); got != 0 {
		t.Errorf("%d peers after a long silence", got)
	}

	crowd(n, 0, 1, true)
	if got := len(n.m.View(w.now).Peers); got != 1 {
		t.Errorf("%d peers after the table was forgotten, want 1", got)
	}
}

func TestHeartbeatsAcknowledgeThePeersInTurnAndTheMasterAlways(t *testing.T) {
	for _, count := range []int{5, 40, 41, 100, 250} {
		t.Run(fmt.Sprint("count=", count), func(t *testing.T) {
			w := newWorld(t)
			n := w.node(me)
			m := w.slave(high).masterOfEpoch(3)
			w.run(delay / 2)
			names := func() {
				for i := range count - 1 {
					f := fake{w: w, deaf: false, addr: address(byte(i))}
					f.p = heartbeat.Packet{State: slave, Name: "x", Delay: delay, Retries: retries, Seq: uint64(w.now)}
					binary.BigEndian.PutUint32(f.p.Instance[:], uint32(i+1))
					f.send(heartbeat.KindHeartbeat)
				}
			}
			names()
			n.clear()
			named := map[[8]byte]int{}
			packets := 0
			for packets*31 < count+31 {
				w.run(delay)
				names()
				for _, p := range n.sent[packets:] {
					packets++
					if len(p.Heard) > heartbeat.MaxHeard {
						t.Fatalf("%d entries", len(p.Heard))
					}
					for _, h := range p.Heard {
						named[h.Instance]++
					}
				}
			}
			if len(named) != count {
				t.Errorf("%d packets name %d of %d peers", packets, len(named), count)
			}
			if named[m.id().Prefix()] != packets {
				t.Errorf("%d of %d packets name the master", named[m.id().Prefix()], packets)
			}
		})
	}
}

func TestPeerIsConfirmedOnlyWhileItAcknowledgesARecentPacket(t *testing.T) {
	w := newWorld(t)
	n := w.node(me)
	w.run(delay / 2)
	n.clear()
	for len(n.sent) == 0 {
		w.run(flight)
	}
	f := w.fake(low)
	names := func(seq uint32) bool {
		f.send(heartbeat.KindHeartbeat, func(p *heartbeat.Packet) {
			p.Heard = []heartbeat.Heard{{Instance: id(7).Prefix(), Seq: 1}, {Instance: n.cfg.Self.Prefix(), Seq: seq}}
		})
		for _, p := range n.m.View(w.now).Peers {
			if p.ID == f.id() {
				return p.Confirmed
			}
		}
		return false
	}
	if names(uint32(n.seq) + 1) {
		t.Error("confirmed by a packet that was never sent")
	}
	if names(0) {
		t.Error("confirmed by packet 0")
	}

	old := uint32(n.seq)
	if !names(old) {
		t.Error("not confirmed")
	}

	w.run(down - delay - delay/2)
	if !names(old) {
		t.Error("not confirmed by a packet sent within T_down")
	}

	w.run(delay)
	if !names(old - 1) {
		t.Error("an older packet took the proof back")
	}

	w.run(2 * delay)
	if names(old) {
		t.Error("confirmed by a packet that left longer ago than T_down")
	}
	if !names(uint32(n.seq)) {
		t.Error("not confirmed by a new packet")
	}
}

func TestSaferSettingsOfAPeerAreReportedAndRespected(t *testing.T) {
	w := newWorld(t)
	n := w.node(me)
	w.run(flight)
	n.clear()
	f := w.fake(low)
	f.p.Retries = 9
	f.send(heartbeat.KindHeartbeat)
	f.send(heartbeat.KindHeartbeat)
	n.want(listening, noPackets, emitted("peer.joined settings.differ"), guardClosed)
	if got, want := n.events[1].Detail, "delay 1s × 9, quorum 0; here 1s × 5, quorum 0"; got != want {
		t.Errorf("tells %q, want %q", got, want)
	}

	// The longer lease decides how long a silent master is waited for.
	f.masterOfEpoch(3).send(heartbeat.KindHeartbeat)
	w.run(8 * delay)
	if n.m.View(w.now).Follow.Instance != f.id() {
		t.Error("the master is given up before its own lease is over")
	}

	f.send(heartbeat.KindHeartbeat)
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

func TestJumpOfMoreThanAThousandEpochsIsReported(t *testing.T) {
	w, n, m := slaveWithMaster(t)
	m.masterOfEpoch(1007).send(heartbeat.KindHeartbeat)
	n.want(slave, noPackets, emitted("master"), guardClosed)

	n.clear()
	m.masterOfEpoch(2008).send(heartbeat.KindHeartbeat)
	n.want(slave, noPackets, emitted("epoch.jump master"), guardClosed)
	if e := n.events[0]; e.Epoch != 2008 || e.Peer != m.id() {
		t.Errorf("event %+v", e)
	}

	// A new start knows no epoch, so it cannot jump.
	x := w.node(low)
	m.masterOfEpoch(9000).send(heartbeat.KindHeartbeat)
	if countEvents(x, election.EventEpochJump) != 0 {
		t.Error("alarm at the first epoch heard")
	}

	// An epoch of 2^63 or more is no packet at all.
	m.p.Epoch = 1 << 63
	p := m.p
	p.Kind = heartbeat.KindHeartbeat
	if _, err := w.codec.Seal(nil, &p); err == nil {
		t.Error("epoch 2^63 can be sent")
	}
}

func TestOnlyTheMastersSilenceIsReportedWithAnEpoch(t *testing.T) {
	w, n, m := slaveWithMaster(t)
	other := w.slave(7)
	w.run(2 * delay)
	n.clear()
	m.live, other.live = false, false
	w.run(down * 3 / 4)
	want := map[heartbeat.InstanceID]uint64{m.id(): m.p.Epoch, other.id(): 0}
	for _, e := range n.events {
		if e.Type == election.EventSilent {
			if epoch, ok := want[e.Peer]; !ok || e.Epoch != epoch {
				t.Errorf("event %+v, want epoch %d", e, epoch)
			}
			delete(want, e.Peer)
		}
	}
	if len(want) > 0 {
		t.Errorf("no silence was reported for %v", want)
	}
}

func TestSilenceReturnAndGoodbyeOfAPeerAreEachReportedOnce(t *testing.T) {
	w, n, a, _ := masterWithSlaves(t)
	a.p.Cache = address(77)
	a.send(heartbeat.KindHeartbeat)
	a.live = false
	w.run(down)
	if countEvents(n, election.EventSilent) != 1 {
		t.Fatalf("events %q, want one peer.silent", n.eventTypes())
	}
	if e := n.events[0]; e.Peer != a.id() || e.Addr != address(77) || e.Name != a.p.Name {
		t.Errorf("event %+v", e)
	}

	n.clear()
	a.send(heartbeat.KindHeartbeat)
	n.want(master, noPackets, emitted("peer.joined"), guardOpen)

	n.step(election.Refused{Peer: a.id()}) // it is not silent
	n.step(election.Refused{Peer: id(1)})  // nobody knows it
	a.send(heartbeat.KindLeave)
	a.send(heartbeat.KindLeave)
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

func TestPeersThatHaveLeftMakeRoomForNewOnes(t *testing.T) {
	w := newWorld(t)
	n := w.node(me)
	w.run(down + 3*delay)
	n.step(election.Drain{})
	for i := range 256 {
		f := w.fake(low)
		binary.BigEndian.PutUint32(f.p.Instance[:], uint32(i+1000))
		f.send(heartbeat.KindHeartbeat)
		f.send(heartbeat.KindHeartbeat)
		f.send(heartbeat.KindLeave)
		w.run(10 * time.Millisecond)
	}
	m := w.fake(high).masterOfEpoch(7)
	m.live = true
	w.run(10 * delay)
	if v := n.m.View(w.now); v.Follow.Instance != m.id() {
		t.Errorf("follows %v, want the master %v", v.Follow.Instance, m.id())
	}
}

// No peer acknowledges this master's packets, so the fault may be its own, and not the rival's.
func TestUnacknowledgedMasterYieldsToADeafRival(t *testing.T) {
	w, n, a, b := masterWithSlaves(t)
	a.deaf, b.deaf = true, true
	w.run(2 * down)
	x := w.slave(high + 1).masterOfEpoch(9)
	x.deaf = true
	w.run(4 * delay)
	if n.state().Reigns() || countEvents(n, election.EventDeafPeer) > 0 {
		t.Errorf("state %v, events %q", n.state(), n.eventTypes())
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
	w, n, a, _ := masterWithSlaves(t)
	x := w.fake(low - 1).masterOfEpoch(1) // before ours
	x.live = true
	w.cut = func(from, to netip.AddrPort) bool { return to == x.addr }
	x.too = []heartbeat.Heard{{Instance: a.id().Prefix(), Seq: 1}}
	w.run(4 * down)
	n.wantState(master)
	if countEvents(n, election.EventDeafPeer) == 0 {
		t.Error("the deaf peer was not reported")
	}
}
