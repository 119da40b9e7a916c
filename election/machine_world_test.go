package election_test

import (
	"errors"
	"fmt"
	"hash/fnv"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/test/effort"
)

// One to nine instances start together. The one with the lowest id becomes master, and no other ever does.
func TestColdStartElectsTheFirstInstanceOnce(t *testing.T) {
	for _, withQuorum := range []bool{false, true} {
		t.Run(fmt.Sprint("quorum=", withQuorum), func(t *testing.T) {
			for count := 1; count <= effort.Count(5, 9); count++ {
				w := newWorld(t)
				for i := range count {
					number := byte(0x30 + 3*i)
					if withQuorum {
						w.node(number, quorum(uint8(count/2+1)))
					} else {
						w.node(number)
					}
				}

				w.run(20 * time.Second)
				elected := w.onlyMaster()
				if got := w.promotions(); got != 1 {
					t.Errorf("%d instances, quorum %v: %d promotions, want 1", count, withQuorum, got)
				}
				if elected != w.nodes[0] {
					t.Errorf("%d instances, quorum %v: %s reigns, want the first in the line",
						count, withQuorum, elected.cfg.Name)
				}
			}
		})
	}
}

func TestSlaveReplacesACrashedMasterAfterItsTimeout(t *testing.T) {
	for _, options := range [][]option{nil, {quorum(2)}} {
		t.Run(fmt.Sprint("quorum=", options != nil), func(t *testing.T) {
			w := mesh(t, 3, options...)
			w.run(20 * time.Second)
			old := w.onlyMaster()
			old.frozen = true // for ever
			died := w.now
			for len(w.masters()) == 0 && w.now < died+time.Minute {
				w.run(flight)
			}
			took := w.now - died
			// The takeover needs the timeout after the last heartbeat, half a slot, and the wait for objections.
			if most := down + delay/10 + delay + 10*flight; took > most || took < down-delay {
				t.Errorf("quorum %v: taken over after %v, want at most %v", options != nil, took, most)
			}

			w.run(time.Minute)
			w.onlyMaster()
			if got := w.promotions(); got != 2 {
				t.Errorf("%d promotions, want 2", got)
			}
		})
	}
}

// A restarted process is a new instance. It has to wait for the old lease, and is not mistaken for a clone.
func TestRestartedMasterDoesNotInheritItsEarlierTerm(t *testing.T) {
	w := mesh(t, 2)
	w.run(20 * time.Second)
	old := w.onlyMaster()

	old.frozen = true
	restarted := w.node(0x70, func(c *election.Config, s *election.State) {
		c.Node, c.Name = old.cfg.Node, old.cfg.Name
		*s = old.disk
	})
	w.run(down - delay)
	if len(w.masters()) != 0 {
		t.Fatal("somebody reigns before the lease of the old instance ended")
	}

	w.run(20 * time.Second)
	if m := w.onlyMaster(); m != w.nodes[1] {
		t.Errorf("%s is master, want the one that was there", m.cfg.Name)
	}
	restarted.wantState(slave)
	if got := countEvents(restarted, election.EventClone); got != 0 {
		t.Error("the old instance was taken for a clone")
	}
}

// The joiner also knows of a term with the epoch 500. The master raises its epoch above that, and works on.
func TestJoinerWithABetterPositionDoesNotReplaceTheMaster(t *testing.T) {
	w := mesh(t, 2)
	w.run(20 * time.Second)
	old := w.onlyMaster()

	joiner := w.node(1, saved(election.State{MaxEpoch: 500, Reigned: 500}),
		func(c *election.Config, _ *election.State) { c.Position = 1 })
	w.run(time.Minute)

	if w.onlyMaster() != old {
		t.Error("one that joins took over")
	}
	joiner.wantState(slave)
	if old.guard.Epoch != 501 {
		t.Errorf("reigns under epoch %d, want above the one that the joiner knew", old.guard.Epoch)
	}
	if countEvents(old, election.EventLost) != 0 {
		t.Error("the work was interrupted")
	}
}

// Without a quorum, each side of a partition has a master. The second one is elected later, with the epoch 2. After the
// heal, the first steps down within one heartbeat interval.
func TestHealedPartitionKeepsTheMasterWithTheGreaterEpoch(t *testing.T) {
	w := mesh(t, 2)
	w.run(20 * time.Second)
	first := w.onlyMaster()
	w.cut = func(from, to netip.AddrPort) bool { return true }
	w.run(20 * time.Second)
	if got := len(w.masters()); got != 2 {
		t.Fatalf("%d masters on two sides, want 2", got)
	}

	second := w.nodes[1]
	w.cut = nil
	healed := w.now
	for len(w.masters()) > 1 {
		w.run(flight)
	}
	if took := w.now - healed; took > delay*105/100+3*flight {
		t.Errorf("two masters for %v after the heal", took)
	}
	if w.onlyMaster() != second {
		t.Error("the master with the lower epoch has stayed")
	}

	w.run(20 * time.Second)
	if first.state() != slave || w.onlyMaster().guard.Epoch != 2 {
		t.Errorf("first master's state = %v, epoch = %d, want slave and 2", first.state(), w.onlyMaster().guard.Epoch)
	}
}

// Both sides of the partition elect a master with the epoch 1. After the heal, the one with the greater id stays, and
// takes an epoch that it shares with nobody.
func TestMasterRaisesItsEpochAboveThatOfAnEqualRival(t *testing.T) {
	w := mesh(t, 2)
	w.cut = func(from, to netip.AddrPort) bool { return true }
	w.run(20 * time.Second)

	w.cut = nil
	w.run(20 * time.Second)

	survivor := w.onlyMaster()
	if survivor != w.nodes[1] || survivor.guard.Epoch == 1 || countEvents(survivor, election.EventEpoch) != 1 {
		t.Errorf("%s reigns under epoch %d, want the higher instance above 1, raised once",
			survivor.cfg.Name, survivor.guard.Epoch)
	}
}

func TestMinorityOfAPartitionLosesItsMaster(t *testing.T) {
	w := mesh(t, 3, quorum(2))
	w.run(20 * time.Second)
	old := w.onlyMaster()
	w.cut = func(from, to netip.AddrPort) bool { return from == old.addr || to == old.addr }
	for range 30_000 {
		w.run(flight)
		if len(w.masters()) > 1 {
			t.Fatal("two masters")
		}
	}
	if w.onlyMaster() == old {
		t.Error("the side without a majority reigns")
	}

	w.cut = nil
	w.run(20 * time.Second)
	old.wantState(slave)
	if got := w.promotions(); got != 2 {
		t.Errorf("%d promotions, want 2", got)
	}
}

// Such an instance only mirrors the cache, even if it has the first position and reaches a majority of the voters.
func TestInstanceOutsideTheConfiguredVotersNeverBecomesMaster(t *testing.T) {
	w := newWorld(t)
	voters := []heartbeat.NodeID{config(0x40).Node, config(0x50).Node, config(0x60).Node}
	withVoters := func(c *election.Config, _ *election.State) { c.Voters = voters }
	mirror := w.node(0x30, quorum(2), withVoters, func(c *election.Config, _ *election.State) { c.Position = 1 })
	w.run(20 * time.Second)
	if v := mirror.m.View(w.now); v.State != slave || v.Position != 0 {
		t.Errorf("alone: %v, position %d, want a slave in no line", v.State, v.Position)
	}

	a, b := w.node(0x40, quorum(2), withVoters), w.node(0x50, quorum(2), withVoters)
	c := w.node(0x60, quorum(2), withVoters, witness)
	w.run(20 * time.Second)
	if elected := w.onlyMaster(); elected != a && elected != b {
		t.Fatalf("%s is master, want a voter", elected.cfg.Name)
	}

	// A handover to the mirror is refused.
	elected := w.onlyMaster()
	if err := elected.m.CanHandOver(w.now, mirror.cfg.Self); !errors.Is(err, election.ErrNotEligible) {
		t.Errorf("a hand-over to the mirror: %v, want ErrNotEligible", err)
	}

	elected.step(election.Handover{To: mirror.cfg.Self})
	w.run(5 * time.Second)
	elected.wantState(master)

	// So is a promotion, even while both candidates are down.
	a.frozen, b.frozen = true, true
	w.run(20 * time.Second)
	mirror.step(election.Promote{})
	w.run(20 * time.Second)
	mirror.wantState(slave)

	b.frozen = false
	w.run(20 * time.Second)
	c.wantState(slave)
	b.wantState(master)
}

func TestPairReachesAQuorumByAWitnessOrADoubleVote(t *testing.T) {
	// With a witness, the second machine can take over, but only while the witness runs.
	w := newWorld(t)
	a, b := w.node(0x30, quorum(2)), w.node(0x40, quorum(2))
	third := w.node(0x50, quorum(2), witness)
	w.run(20 * time.Second)
	if w.onlyMaster() != a {
		t.Fatal("the first does not reign")
	}

	a.frozen = true
	w.run(20 * time.Second)
	if w.onlyMaster() != b {
		t.Error("the witness's vote does not count")
	}

	third.frozen = true
	w.run(20 * time.Second)
	if len(w.masters()) != 0 {
		t.Error("reigns without a majority")
	}

	// Without a witness, only the machine with two of the three votes can be master alone.
	twoVotes := func(c *election.Config, _ *election.State) { c.Votes = 2 }
	w = newWorld(t)
	a, b = w.node(0x30, quorum(2), twoVotes), w.node(0x40, quorum(2))
	w.run(20 * time.Second)
	b.frozen = true
	w.run(20 * time.Second)
	if w.onlyMaster() != a {
		t.Error("the preferred one does not reign alone")
	}

	b.frozen, a.frozen = false, true
	w.run(30 * time.Second)
	if len(w.masters()) != 0 {
		t.Error("the other one reigns with one vote of three")
	}
}

func TestSlaveBehindABrokenLinkLearnsOfItsMasterFromAPeer(t *testing.T) {
	w := mesh(t, 3)
	w.run(20 * time.Second)
	m := w.onlyMaster()
	deaf := w.nodes[1]
	w.cut = func(from, to netip.AddrPort) bool { return from == m.addr && to == deaf.addr }
	w.run(time.Minute)
	if w.onlyMaster() != m || w.promotions() != 1 {
		t.Error("the master has changed, although a peer reported it as alive")
	}
	deaf.wantState(slave)
}

func TestNamedSuccessorTakesOverWithinAFewRoundTrips(t *testing.T) {
	for _, options := range [][]option{nil, {quorum(2)}} {
		t.Run(fmt.Sprint("quorum=", options != nil), func(t *testing.T) {
			w := mesh(t, 3, options...)
			w.run(20 * time.Second)
			old, successor := w.onlyMaster(), w.nodes[2]
			old.step(election.Handover{To: successor.cfg.Self})
			w.run(10 * flight)
			if w.onlyMaster() != successor {
				t.Errorf("quorum %v: %s reigns, want the one that was named", options != nil, w.onlyMaster().cfg.Name)
			}

			w.run(20 * time.Second)
			if w.onlyMaster() != successor || w.promotions() != 2 || successor.guard.Epoch != 2 {
				t.Errorf("%d promotions, epoch %d", w.promotions(), successor.guard.Epoch)
			}
			old.wantState(slave)

			// A stop of the new master hands over just as quickly.
			successor.step(election.Stop{})
			w.run(20 * flight)
			m := w.onlyMaster()
			if m == successor {
				t.Error("still reigns after its goodbye")
			}
		})
	}
}

func TestPauseDrainAndFailedCheckKeepAnInstanceASlave(t *testing.T) {
	// A master that resigns with a pause of a minute does not claim during it, although no peer takes over.
	w, n, a, b := masterWithSlaves(t)
	n.step(election.Handover{NoClaimFor: time.Minute, Reason: "its work fails"})
	a.live, b.live = false, false
	w.run(delay)
	n.wantState(slave)

	n.step(election.Refused{Peer: a.id()})
	w.run(50 * time.Second)
	n.wantState(slave)

	n.step(election.Resume{}) // ends the pause too
	a.live = true
	n.runUntil(master, 20*time.Second)

	// Drained survives a restart.
	n.step(election.Drain{})
	w.run(2 * delay)
	n.wantState(slave)
	if !n.disk.Drained {
		t.Error("drained is not saved")
	}

	restarted := w.node(me+1, saved(n.disk))
	w.run(4 * down)
	restarted.wantState(slave)

	// A master that is unhealthy resigns; a second report changes nothing.
	_, n, a, _ = masterWithSlaves(t)
	n.step(election.Handover{})
	n.step(election.Health{OK: false})
	n.step(election.Health{OK: false})
	a.send(heartbeat.KindReady)
	n.wantState(slave)

	n.step(election.Health{OK: true})
	if n.lastSent(heartbeat.KindResign).Resigned.Heir != a.id() {
		t.Error("the heir is not the one that agreed")
	}

	n.step(election.WorkStopped{}) // nothing stops
	n.wantState(slave)
}

// The winner is held in the state opening, where it copies records. Its heartbeats cannot be sent, so its lease ends.
func TestWinnerThatLosesItsLeaseWhileCopyingStartsNoWork(t *testing.T) {
	w := newWorld(t)
	n := w.node(me)
	n.holdBarrier = true
	n.runUntil(opening, 2*down)

	for range 40 {
		n.step(election.SendFailed{Seq: n.seq})
		w.run(delay / 10)
		n.step(election.SendFailed{Seq: n.seq})
		if n.state() != opening {
			break
		}
	}
	n.wantState(slave)

	// The late end of the copying changes nothing.
	n.step(election.BarrierDone{Epoch: 1})
	n.wantState(slave)
}

// A rival that is still claiming must learn of the new master, even if one heartbeat is lost.
func TestFirstHeartbeatsOfATermComeQuickly(t *testing.T) {
	w := newWorld(t)
	n := w.node(me)
	n.runUntil(master, 3*down)
	n.clear()
	w.run(delay)
	if got := len(n.sent); got < 3 {
		t.Errorf("%d heartbeats in the first window, want 3", got)
	}

	w.run(delay)
	n.clear()
	w.run(10 * delay)
	if got := len(n.sent); got > 11 {
		t.Errorf("%d heartbeats in ten delays, later", got)
	}
}

// A slave claims, withdraws when its master is back, and restarts. It must not report the claim's epoch as that of a
// term. Otherwise the master would have to raise its epoch, and restart its work.
func TestWithdrawnClaimDoesNotCountAsATermAfterARestart(t *testing.T) {
	w, n, itsMaster := slaveWithMaster(t)
	n.runUntil(claiming, 2*down)
	w.run(flight)
	itsMaster.send(heartbeat.KindHeartbeat) // it was silent for a while
	n.wantState(slave)

	restarted := w.node(low, saved(n.disk))
	w.run(delay)
	if p := restarted.lastSent(heartbeat.KindHeartbeat); p.MaxEpoch > itsMaster.p.Epoch {
		t.Errorf("tells after a restart that epoch %d has reigned, and it was %d", p.MaxEpoch, itsMaster.p.Epoch)
	}
}

// A peer reports a term with the epoch 40, so the master raises its own to 41. The process may end just after it has
// stored its vote for the raised epoch. That epoch then counts as a term.
func TestRaisedEpochIsKnownAfterRestart(t *testing.T) {
	w, n, peer, _ := masterWithSlaves(t)
	n.holdSave = true
	peer.p.MaxEpoch = 40
	peer.send(heartbeat.KindHeartbeat)
	w.run(delay)

	restarted := w.node(me-1, saved(n.disk))
	w.run(delay)
	if p := restarted.lastSent(heartbeat.KindHeartbeat); p.MaxEpoch != 41 {
		t.Errorf("tells after a restart that epoch %d was the last, want 41", p.MaxEpoch)
	}
}

// The state was lost, but the cache on disk was not. A store may have seen a token with the epoch of that log.
func TestNewEpochExceedsThatOfTheLog(t *testing.T) {
	w := newWorld(t)
	n := w.node(1)
	n.step(election.LogAt{Log: pos(7, 5)})
	w.run(20 * time.Second)
	n.wantState(heartbeat.StateMaster)
	if n.guard.Epoch != 8 {
		t.Errorf("it reigns under epoch %d, want 8", n.guard.Epoch)
	}
}

// A voter fails to store its vote for a claim. It retries with each heartbeat, and sends the vote only after a save has
// succeeded.
func TestFailedSaveIsRetriedOnceWithEachHeartbeat(t *testing.T) {
	w, n, _ := slaveWithMaster(t, quorum(2))
	w.run(down)
	claimer := w.fake(low).claimEpoch(8)
	claimer.p.Quorum = 2
	n.holdSave = true
	n.clear()
	claimer.send(heartbeat.KindClaim)

	saves := n.saves
	for range 3 {
		n.step(election.SaveFailed{Seq: n.saveSeq})
	}
	if n.saves != saves {
		t.Errorf("%d saves at once after a failure, want none", n.saves-saves)
	}

	w.run(delay * 11 / 10)
	if beats := strings.Count(n.kinds(), "heartbeat"); n.saves-saves != beats || beats == 0 {
		t.Fatalf("%d saves with %d heartbeats, want one with each", n.saves-saves, beats)
	}

	for _, p := range n.sent {
		if p.Promise.Epoch != 0 || !p.Promise.Instance.IsZero() {
			t.Error("tells a promise that is not stored")
		}
	}
	n.clear()
	n.step(election.Saved{Seq: n.saveSeq})
	n.want(slave, sent("grant"), noEvents, guardClosed)
}

func TestGreatestEpochNeitherOverflowsNorIsGrantedTwice(t *testing.T) {
	t.Parallel()
	// A rival with the same epoch usually makes a master raise its own. The greatest epoch stays as it is.
	w := newWorld(t)
	n := w.node(me, saved(election.State{MaxEpoch: heartbeat.MaxEpoch, Reigned: heartbeat.MaxEpoch}))
	n.runUntil(master, 2*down)
	w.run(3 * delay) // world fails on a packet that cannot be sent
	rival := w.fake(low).masterOfEpoch(heartbeat.MaxEpoch)
	rival.p.Traits = announce.TraitLone // Both were elected alone, so their ids decide.
	rival.send(heartbeat.KindHeartbeat)
	rival.stepDown().send(heartbeat.KindHeartbeat)
	w.run(3 * delay)
	n.wantState(master)
	if n.guard.Epoch != heartbeat.MaxEpoch {
		t.Errorf("epoch = %d, want heartbeat.MaxEpoch", n.guard.Epoch)
	}

	// Two voters that have granted the greatest epoch can elect no further master.
	w = newWorld(t)
	n = w.node(me, quorum(2), saved(election.State{MaxEpoch: heartbeat.MaxEpoch, Granted: heartbeat.MaxEpoch}))
	other := w.node(low, quorum(2), saved(election.State{MaxEpoch: heartbeat.MaxEpoch, Granted: heartbeat.MaxEpoch}))
	w.run(time.Duration(effort.Count(3, 20)) * down)
	if n.state().Reigns() || other.state().Reigns() {
		t.Error("the greatest epoch was granted twice")
	}
}

// The list may be all that is left of the state. The peers accept no list from a master with a lower epoch.
func TestNewEpochExceedsThatOfTheListOfVoters(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, quorum(1), saved(election.State{Unsure: true, Voters: announce.Voters{Epoch: 50, Quorum: 1}}))

	n.runUntil(claiming, 10*time.Second)
	w.run(flight)
	if p := n.lastSent(heartbeat.KindClaim); p.Epoch != 51 {
		t.Errorf("claims epoch %d, want 51", p.Epoch)
	}
}

// The same inputs give exactly the same outputs. Only the seed changes the jitter.
func TestDeterminism(t *testing.T) {
	t.Parallel()
	run := func(seed uint64) uint64 {
		w := newWorld(t)
		for i := range 4 {
			w.node(byte(0x30+3*i), quorum(3), func(c *election.Config, _ *election.State) { c.Seed += seed })
		}
		w.run(20 * time.Second)
		w.onlyMaster().step(election.Handover{})
		w.run(20 * time.Second)
		w.onlyMaster().frozen = true
		w.run(20 * time.Second)
		h := fnv.New64a()
		for _, n := range w.nodes {
			fmt.Fprintf(h, "%v\n%v\n%v\n", n.sent, n.events, n.disk)
		}
		return h.Sum64()
	}
	first := run(0)
	for range effort.Count(1, 5) {
		if got := run(0); got != first {
			t.Fatalf("hash %x, then %x", first, got)
		}
	}
	if run(1) == first {
		t.Error("another seed changes nothing")
	}
}

// An input with an earlier time is handled at the machine's present time.
func TestTimeNeverGoesBack(t *testing.T) {
	w, n, _, _ := masterWithSlaves(t)
	until := n.guard.Until
	out := n.m.Step(w.now-time.Hour, election.LogAt{})
	if out.Guard.Until != until || n.state() != master {
		t.Errorf("guard until %v, want %v", out.Guard.Until, until)
	}
	if n.m.WakeAt() != out.WakeAt {
		t.Error("WakeAt is not what the last output said")
	}
}

// Routine heartbeats allocate nothing, so that the garbage collector does not delay their loop.
func TestNoAllocations(t *testing.T) {
	for _, c := range []struct {
		name   string
		quorum uint8
		master bool
	}{{"slave", 0, false}, {"master", 0, true}, {"slave, quorum", 2, false}, {"master, quorum", 2, true}} {
		t.Run(c.name, func(t *testing.T) {
			cfg := config(me)
			cfg.Quorum = c.quorum
			m, err := election.New(cfg, election.State{}, 0)
			if err != nil {
				t.Fatal(err)
			}

			now := time.Duration(0)
			var peerSeq uint64
			var lastSentSeq uint64
			var peers []heartbeat.Packet
			for i := range byte(2) {
				k := config(0x81 + i)
				p := heartbeat.Packet{Kind: heartbeat.KindHeartbeat, State: slave, Flags: heartbeat.FlagCandidate,
					Node: k.Node, Instance: k.Self,
					Name: k.Name, Delay: delay, Retries: retries, Votes: 1, Quorum: c.quorum,
					Heard: []heartbeat.Heard{{Instance: cfg.Self.Prefix()}}}
				if i == 0 && !c.master {
					p.State, p.Epoch, p.Asks, p.MaxEpoch = master, 5, 5, 5
				}
				peers = append(peers, p)
			}

			// step passes an input to the machine, and confirms each save and each request to copy at once.
			step := func(in election.Input) {
				for {
					out := m.Step(now, in)
					for _, msg := range out.Send {
						lastSentSeq = msg.Packet.Seq
					}
					barrier := uint64(0)
					for _, e := range out.Events {
						if e.Type == election.EventBarrier {
							barrier = e.Epoch
						}
					}
					switch {
					case out.Save != nil:
						in = election.Saved{Seq: out.SaveSeq}
					case barrier > 0:
						in = election.BarrierDone{Epoch: barrier}
					default:
						return
					}
				}
			}

			var wake election.Input = election.Wake{}
			var from [2]netip.AddrPort
			for i := range from {
				from[i] = address(byte(i))
			}
			received := make([]election.Received, len(peers))
			epoch := uint64(0)
			round := func() { // of heartbeats: one's own, then each peer's
				now = max(now, m.WakeAt())
				step(wake)
				peerSeq++
				for i := range peers {
					p := &peers[i]
					p.Seq = peerSeq
					p.Heard[0].Seq = uint32(lastSentSeq)
					if epoch > 0 {
						p.Promise = heartbeat.Sighting{Instance: cfg.Self, Epoch: epoch, Seq: lastSentSeq}
					}
					received[i] = election.Received{Packet: p, From: from[i]}
					step(received[i])
				}
			}

			// The machine settles in its role before the measurement.
			for range 100 {
				round()
				if c.master && c.quorum > 0 {
					epoch = m.View(now).Epoch
				}
			}
			if got := m.View(now).State; got.Reigns() != c.master {
				t.Fatalf("state = %v, want master = %v", got, c.master)
			}
			if got := testing.AllocsPerRun(200, round); got != 0 {
				t.Errorf("%v allocations in each round of heartbeats, want 0", got)
			}
		})
	}
}

// restart ends the process of n, and returns a new one that starts from the last saved state. The new process may not
// become master, so that no claim of its own changes that state.
func (n *node) restart() *node {
	n.frozen = true
	return n.w.node(n.cfg.Self[0], saved(n.disk), quorum(n.cfg.Quorum), witness,
		func(c *election.Config, _ *election.State) { c.Self[1]++ })
}

// grantsClaim reports whether n votes for a claim of the given epoch. The claim is withdrawn afterwards.
func (n *node) grantsClaim(claimer *fake, epoch uint64) bool {
	n.clear()
	claimer.claimEpoch(epoch).send(heartbeat.KindClaim)
	claimer.stepDown().send(heartbeat.KindWithdraw)
	return countKind(n, heartbeat.KindGrant) > 0
}

func TestVoteBeforeAWithdrawnClaimSurvivesARestart(t *testing.T) {
	w := newWorld(t)
	chosen, rival := w.voter(low, 2), w.voter(high, 2)
	n := w.node(me, quorum(2), saved(election.State{MaxEpoch: 8, Granted: 8, GrantedTo: chosen.id()}))

	// The instance withdraws its claim of the epoch 9, because the disk fails. Then the disk recovers.
	n.holdSave = true
	n.runUntil(claiming, 3*down)
	n.step(election.SaveFailed{Seq: n.saveSeq})
	n.wantState(slave)
	n.holdSave = false
	n.step(election.Drain{})

	n = n.restart()
	w.run(2 * down)
	if n.grantsClaim(rival, 8) {
		t.Error("a second instance got the vote for the epoch 8")
	}
	if !n.grantsClaim(chosen, 8) {
		t.Error("the instance that has the vote for the epoch 8 did not get it again")
	}
}

func TestMastersVoteForItsRaisedEpochSurvivesARestart(t *testing.T) {
	w, n, rival, _ := masterWithSlaves(t, quorum(2))
	rival.p.MaxEpoch = 40
	w.run(2 * delay)
	if n.guard.Epoch != 41 {
		t.Fatalf("epoch after the report of a later term = %d, want 41", n.guard.Epoch)
	}

	n = n.restart()
	w.run(2 * down)
	if n.grantsClaim(rival, 41) {
		t.Error("a second instance got the vote for the epoch 41")
	}
	if !n.grantsClaim(rival, 42) {
		t.Error("a claim of the epoch 42 got no vote")
	}
}

// A master raises its epoch above the one that its peers report. So a restart must not lower that report.
func TestLatestTermSurvivesARestart(t *testing.T) {
	for name, showTerm := range map[string]func(*fake){
		"a peer reports that a claim was won": func(peer *fake) { peer.p.MaxEpoch = 8 },
		"two masters have used the epoch 7":   func(peer *fake) { peer.masterOfEpoch(7) },
	} {
		t.Run(name, func(t *testing.T) {
			w, n, _ := slaveWithMaster(t)
			peer := w.fake(low)
			peer.claimEpoch(8).send(heartbeat.KindClaim)
			showTerm(peer.stepDown())
			peer.send(heartbeat.KindHeartbeat)

			n = n.restart()
			w.run(delay)
			if got := n.lastSent(heartbeat.KindHeartbeat).MaxEpoch; got != 8 {
				t.Errorf("epoch of the latest term = %d, want 8", got)
			}
		})
	}
}

func TestOperatorsOrdersSurviveARestart(t *testing.T) {
	w, n, _ := slaveWithMaster(t)
	n.step(election.Drain{})
	n.step(election.SetMaintenance{For: time.Hour})

	view := n.restart().m.View(w.now)
	if !view.Drained || view.Maintenance != time.Hour {
		t.Errorf("drained = %v and maintenance = %v, want true and 1h", view.Drained, view.Maintenance)
	}
}
