package election_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// The slave a keeps requesting a handover to a peer that is absent. The master reports one start and one failure for
// all those packets.
func TestRepeatedRequestForAHandoverIsReportedOnce(t *testing.T) {
	const absent = 0x77

	w, n, a, b := masterWithSlaves(t, signed)
	n.holdWork = true
	toAbsentPeer := func(p *heartbeat.Packet) { p.Resigned = heartbeat.Resignation{Heir: id(absent)} }
	repeatRequestForASecond := func() {
		for range 20 {
			a.send(heartbeat.KindRequest, toAbsentPeer)
			w.run(50 * time.Millisecond)
		}
	}
	wantReports := func(want int) {
		t.Helper()
		begun, failed := countEvents(n, election.EventHandover), countEvents(n, election.EventHandoverFails)
		if begun != want || failed != want {
			t.Errorf("told of %d hand-overs and %d that failed, want %d", begun, failed, want)
		}
	}

	n.clear()
	repeatRequestForASecond()
	wantReports(1)

	b.send(heartbeat.KindRequest, toAbsentPeer) // The request of another slave is reported separately.
	n.step(election.Handover{To: id(absent)})
	wantReports(3)

	w.run(200 * time.Millisecond)
	repeatRequestForASecond() // So is the next request of the first slave.
	wantReports(4)
	n.clear()

	// The same request succeeds once the named peer is there.
	successor := w.slave(absent)
	successor.p.Flags = heartbeat.FlagCandidate
	successor.send(heartbeat.KindHeartbeat)
	a.send(heartbeat.KindRequest, toAbsentPeer)
	successor.send(heartbeat.KindReady)
	n.wantState(draining)
	if countEvents(n, election.EventHandover) != 1 {
		t.Errorf("events = %q, want one handover", n.eventTypes())
	}
}

// If a master appears after all, the forced instance requests a handover from it.
func TestForcedClaimYieldsToAMasterButNotToAForcedClaim(t *testing.T) {
	w := newWorld(t)
	n := w.node(me)
	w.run(delay)
	n.step(election.Promote{Force: true})
	n.clear()

	existing := w.fake(high).masterOfEpoch(4)
	existing.send(heartbeat.KindHeartbeat)
	n.want(slave, sent("withdraw request"), emitted("peer.joined state master"), guardClosed)
	if p := n.lastSent(heartbeat.KindRequest); p.Resigned.Heir != n.cfg.Self {
		t.Errorf("asks for a handover to %v, want to itself", p.Resigned.Heir)
	}

	// Two forced claims do not yield to each other: both were ordered.
	w = newWorld(t)
	n = w.node(me)
	w.run(delay)
	n.step(election.Promote{Force: true})
	rival := w.fake(low).claimEpoch(9)
	rival.p.Flags |= heartbeat.FlagForced
	rival.send(heartbeat.KindClaim)
	n.wantState(claiming)
}

// The master raises its epoch to 41, but the voter that it depends on has granted 50 to a failed claim. That voter
// cannot grant a lower epoch any more, so the master goes on to 51.
func TestRaisedEpochExceedsAVoteForAFailedClaim(t *testing.T) {
	w, n, voter, absent := masterWithSlaves(t, quorum(2))
	absent.live, absent.grants = false, false
	voter.grants = false

	voter.p.MaxEpoch = 40
	voter.send(heartbeat.KindHeartbeat) // a term with epoch 40 is known
	if p := n.lastSent(heartbeat.KindHeartbeat); p.Asks != 41 {
		t.Fatalf("asks for epoch %d, want 41", p.Asks)
	}

	voter.p.Promise.Epoch = 50 // what it granted to a claim that failed
	voter.p.Promise.Seq = 0
	voter.send(heartbeat.KindHeartbeat)
	w.run(flight)
	if p := n.lastSent(heartbeat.KindHeartbeat); p.Asks != 51 {
		t.Fatalf("asks for epoch %d, want 51", p.Asks)
	}

	voter.grants = true
	w.run(2 * delay)
	n.wantState(master)
	if n.guard.Epoch != 51 {
		t.Errorf("reigns on under epoch %d, want 51", n.guard.Epoch)
	}
}

// A second master with the same epoch 1 sends one heartbeat. A store may have seen the rival's token, which may be the
// greater one.
func TestMasterRaisesItsEpochAfterAnEqualRivalFallsSilent(t *testing.T) {
	w, n, _, _ := masterWithSlaves(t)
	rival := w.fake(low - 1).masterOfEpoch(1)

	rival.send(heartbeat.KindHeartbeat)
	w.run(2 * down)
	n.wantState(master)
	if n.guard.Epoch != 2 {
		t.Errorf("reigns on under epoch %d, want 2", n.guard.Epoch)
	}
}

func TestPlainPromoteRespectsAPromisedVoteAndTheEmbargo(t *testing.T) {
	// This instance has voted for a peer, so it may not claim.
	w, n, _ := slaveWithMaster(t, quorum(2))
	w.run(down)
	claimer := w.fake(low).claimEpoch(8)
	claimer.p.Quorum = 2
	claimer.send(heartbeat.KindClaim)
	if n.kinds() == "" || n.lastSent(heartbeat.KindGrant).Promise.Instance != claimer.id() {
		t.Fatal("no promise was given")
	}

	n.step(election.Promote{})
	n.wantState(slave)

	// This one has just started, and may still be bound by a long vote from before (the embargo).
	w = newWorld(t)
	n = w.node(me, quorum(2), saved(election.State{Promise: 10 * down}))
	w.run(2 * down)
	n.wantState(slave)

	n.step(election.Promote{})
	n.wantState(slave)
}

// A peer with the same id and name puts this instance into the state fault.
func TestForcedPromoteOverridesAFault(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, quorum(2))
	clone := w.slave(low)
	clone.p.Node, clone.p.Name, clone.p.Quorum = n.cfg.Node, n.cfg.Name, 2
	n.runUntil(fault, down)

	n.step(election.Promote{Force: true})
	n.wantState(claiming)

	n.runUntil(master, 2*delay)
	w.run(2 * down)
	n.wantState(master)
}

// An instance without a majority claims most of the time, so the operator's order usually arrives during a claim.
func TestForcedPromoteWorksDuringAClaim(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, quorum(2))
	n.runUntil(claiming, 2*down)
	n.step(election.Promote{})
	n.wantState(claiming)

	n.step(election.Promote{Force: true})
	n.runUntil(master, 2*delay)
	if !n.m.View(w.now).Forced {
		t.Error("the view does not show that the term is forced")
	}

	w.run(2 * down)
	n.wantState(master)
}

// A forced claim does not give its vote to a rival. The other voter claims again and again, so one of its claims may
// arrive while the forced one is still being saved.
func TestForcedKeepsItsVote(t *testing.T) {
	w, n, _ := slaveWithMaster(t, quorum(2))
	other := w.slave(low)
	other.p.Quorum = 2
	n.runUntil(claiming, 3*down)

	n.holdSave = true
	n.step(election.Promote{Force: true})
	other.claimEpoch(20).send(heartbeat.KindClaim)
	n.wantState(claiming)

	n.holdSave = false
	n.step(election.Saved{Seq: n.saveSeq})
	n.runUntil(master, 2*delay)
}

// The master is silent. Around this slave's turn to claim, a health check passes every 10 ms.
func TestPassingHealthChecksDoNotPostponeAClaim(t *testing.T) {
	w, n, _ := slaveWithMaster(t)
	w.slave(low) // goes first, so the turn is a slot away
	w.run(down - 10*time.Millisecond)

	for range 60 {
		w.run(10 * time.Millisecond)
		n.step(election.Health{OK: true})
	}
	if n.state() == slave {
		t.Error("has not claimed 600 ms after its turn began")
	}
}

// A slave claims while a firewall on its machine makes all its sends fail. The short wait for objections must not run
// out between two failures. Otherwise the real master would have to raise its epoch above a term that nobody has seen.
func TestClaimThatNeverLeftIsNotWon(t *testing.T) {
	w, n, realMaster := slaveWithMaster(t)
	withTraits(realMaster).send(heartbeat.KindHeartbeat)
	realMaster.live = false
	n.runUntil(claiming, 2*down)

	for end := w.now + 3*down; w.now < end; w.run(flight) {
		for len(n.sent) > 0 {
			seq := n.sent[0].Seq
			n.sent = n.sent[1:]
			n.step(election.SendFailed{Seq: seq})
		}
	}

	if n.disk.Reigned != realMaster.p.Epoch {
		t.Errorf("a term with the epoch %d is recorded, though no claim was sent", n.disk.Reigned)
	}
	n.runUntil(master, 3*down) // its packets leave again
}

// threeThatWait returns a master and two slaves that allow time for a hand-over when they are stopped.
func threeThatWait(t *testing.T) (w *world, a *node, slaves []*node) {
	w = mesh(t, 3, quorum(2), func(c *election.Config, _ *election.State) { c.HandoverWait = 2 * down })
	w.run(4 * down)
	a = w.onlyMaster()
	for _, n := range w.nodes {
		if n != a {
			slaves = append(slaves, n)
		}
	}
	return w, a, slaves
}

func (n *node) hasLeft() bool { return countEvents(n, election.EventStopped) > 0 }

func TestStoppingSlaveLeavesAtOnceIfAnotherStays(t *testing.T) {
	w, _, slaves := threeThatWait(t)
	slaves[0].step(election.Stop{})
	w.run(20 * flight)
	if !slaves[0].hasLeft() {
		t.Errorf("it has not left: %q", slaves[0].eventTypes())
	}
}

// One slave is down, so the master needs the vote of the other. When that one is stopped, it waits a moment in case the
// whole cluster is being stopped.
func TestLastSlaveWaitsBrieflyForItsMasterToStop(t *testing.T) {
	w, _, slaves := threeThatWait(t)
	slaves[1].frozen = true
	w.run(2 * down)

	slaves[0].step(election.Stop{})
	w.run(20 * flight)
	if slaves[0].hasLeft() {
		t.Fatal("it has left at once")
	}

	w.run(down)
	if !slaves[0].hasLeft() {
		t.Error("it still waits for a master that is not stopping")
	}
}

func TestSlavesKeepTheMajorityUntilTheMastersWorkHasStopped(t *testing.T) {
	w, a, slaves := threeThatWait(t)
	a.holdWork = true
	for _, n := range w.nodes {
		n.step(election.Stop{})
	}
	w.run(5 * down)
	a.wantState(heartbeat.StateDraining)
	if slaves[0].hasLeft() && slaves[1].hasLeft() {
		t.Fatal("both slaves have left while the master drains")
	}

	a.step(election.WorkStopped{})
	w.run(down)
	for _, n := range w.nodes {
		if !n.hasLeft() {
			t.Errorf("%s has not left: %q", n.cfg.Name, n.eventTypes())
		}
	}
}

// A peer has the position 1, so this slave is second in the order of takeover. It is first if the peer reports a reason
// for not being ready. Only a failed health check makes the peer ineligible too.
func TestUnreadySlaveRanksLastWhateverItsPosition(t *testing.T) {
	for _, why := range []announce.Reasons{
		0, announce.ReasonStarting, announce.ReasonCommand, announce.ReasonHealth,
	} {
		t.Run(fmt.Sprint("reasons=", why), func(t *testing.T) {
			w, n, itsMaster := slaveWithMaster(t)
			preferred := w.fake(low)
			preferred.p.Position, preferred.p.Flags = 1, heartbeat.FlagCandidate
			preferred.p.Reasons = why
			if why != 0 {
				preferred.p.Traits = announce.TraitReasons
				preferred.p.Flags |= heartbeat.FlagUnhealthy
			}
			preferred.send(heartbeat.KindHeartbeat)
			itsMaster.send(heartbeat.KindHeartbeat)

			v := n.m.View(w.now)
			want := 1
			if why == 0 {
				want = 2
			}
			if got := v.Position; got != want {
				t.Errorf("beside a slave with position 1 and reasons %b: place %d, want %d", why, got, want)
			}

			for _, p := range v.Peers {
				if p.ID == preferred.id() && (p.Why != why || p.Eligible != (why != announce.ReasonHealth)) {
					t.Errorf("peer = %+v, want the reasons %b, and eligible unless unhealthy", p, why)
				}
			}
		})
	}
}

// Earlier releases do not read the reasons, so the flag for an unhealthy instance is set too.
func TestHeartbeatsSayWhyAnInstanceIsNotReady(t *testing.T) {
	w, n, _ := slaveWithMaster(t)
	n.step(election.Readiness{Unready: announce.ReasonDisk})
	n.step(election.Health{OK: false})
	w.run(2 * delay)
	p := n.lastSent(heartbeat.KindHeartbeat)
	want := announce.ReasonDisk | announce.ReasonHealth
	if p.Reasons != want || p.Why() != want || n.m.View(w.now).Why != want || !p.Flags.Has(heartbeat.FlagUnhealthy) {
		t.Errorf("sent %b, flags %b; want reasons %b", p.Reasons, p.Flags, want)
	}

	n.step(election.Readiness{})
	n.step(election.Health{OK: true})
	w.run(2 * delay)
	if p := n.lastSent(heartbeat.KindHeartbeat); p.Why() != 0 || p.Flags.Has(heartbeat.FlagUnhealthy) {
		t.Errorf("ready again: sent %b, flags %b", p.Reasons, p.Flags)
	}
}

// The peers must not take a new master's service for working before its health check has passed. So a master reports
// that it is starting until then, which a slave does not.
func TestNewMasterAwaitsItsCheck(t *testing.T) {
	slaveWorld, slave, _ := slaveWithMaster(t)
	slave.step(election.Readiness{AwaitsCheck: true})
	slaveWorld.run(2 * delay)
	if got := slave.lastSent(heartbeat.KindHeartbeat).Reasons; got != 0 {
		t.Errorf("a slave sent the reasons %b, want none", got)
	}

	w, n, _, _ := masterWithSlaves(t)
	for _, awaits := range []bool{true, false} {
		n.step(election.Readiness{AwaitsCheck: awaits})
		w.run(2 * delay)
		if got := n.lastSent(heartbeat.KindHeartbeat).Reasons.Has(announce.ReasonStarting); got != awaits {
			t.Errorf("the master awaits its check: %v; it says that it is starting: %v", awaits, got)
		}
	}
}

// A claim carries no reasons. So an instance that is not ready claims with the position 0, which ranks last.
func TestUnreadyClaimsLast(t *testing.T) {
	for why, want := range map[announce.Reasons]uint16{0: 1, announce.ReasonCommand: 0} {
		t.Run(fmt.Sprint("reasons=", why), func(t *testing.T) {
			w, n, _ := slaveWithMaster(t, func(c *election.Config, _ *election.State) { c.Position = 1 })
			n.step(election.Readiness{Unready: why})
			n.runUntil(claiming, 10*time.Second)
			w.run(flight)
			if got := n.lastSent(heartbeat.KindClaim).Order.Position; got != want {
				t.Errorf("reasons %b: it claims with position %d, want %d", why, got, want)
			}
		})
	}
}

// Unless the operator names a successor, the master also chooses none that is less fit than itself.
func TestPlannedHandoverWaitsForAReadySlave(t *testing.T) {
	w, n, a, b := masterWithSlaves(t, func(c *election.Config, _ *election.State) { c.HandoverWait = 4 * down })
	slavesReport := func(why announce.Reasons) {
		for _, f := range []*fake{a, b} {
			f.p.Traits, f.p.Reasons = announce.TraitSections|announce.TraitReasons, why
			f.send(heartbeat.KindHeartbeat)
		}
		w.run(flight)
		n.clear()
	}

	// With failing disks on both slaves, the handover fails at once.
	slavesReport(announce.ReasonDisk)
	if err := n.m.CanHandOver(w.now, heartbeat.InstanceID{}); err != election.ErrNoHeir {
		t.Errorf("to slaves without a disk: %v, want ErrNoHeir", err)
	}

	n.step(election.Handover{})
	if n.eventTypes() != "handover handover.failed" {
		t.Errorf("to slaves without a disk: %q, want a failed handover", n.eventTypes())
	}

	// A slave that is starting is awaited, until HandoverWait is over.
	slavesReport(announce.ReasonStarting)
	n.step(election.Handover{To: b.id()})
	w.run(delay)
	if strings.Contains(n.kinds(), "prepare") {
		t.Error("a slave was asked that is still starting")
	}

	for range 5 * down / delay {
		for _, f := range []*fake{a, b} {
			f.send(heartbeat.KindHeartbeat)
		}
		w.run(delay)
	}
	if strings.Contains(n.kinds(), "prepare") || !strings.Contains(n.eventTypes(), "handover.failed") {
		t.Errorf("a slave that never gets ready: sent %q, events %q; want that the master works on",
			n.kinds(), n.eventTypes())
	}
	n.step(election.Handover{To: b.id()})

	// This time the slaves get ready during the wait.
	slavesReport(0)
	w.run(delay)
	if !strings.Contains(n.kinds(), "prepare") {
		t.Error("a slave that is ready was not asked")
	}
}

// With a quorum, a successor tests its disk with a write before it agrees to take over. Here that takes 10 s.
func TestMasterWorksOnUntilTheSuccessorsTestWriteIsDone(t *testing.T) {
	w, oldMaster, successor, _ := threeMembers(t)
	successor.holdSave = true

	oldMaster.step(election.Handover{To: successor.cfg.Self})
	w.run(10 * time.Second)
	oldMaster.wantState(heartbeat.StateMaster)

	successor.holdSave = false
	successor.step(election.Saved{Seq: successor.saveSeq})
	successor.runUntil(heartbeat.StateMaster, delay)
}

// The successor never completes the write that tests its disk, so the master gives up and stays.
func TestFailedHandOverNamesThePeerWhoseDiskHangs(t *testing.T) {
	w, oldMaster, successor, _ := threeMembers(t)
	successor.holdSave = true
	oldMaster.step(election.Handover{To: successor.cfg.Self})
	w.run(14 * time.Second)
	oldMaster.wantState(heartbeat.StateMaster)

	namesDisk := func(e election.Event) bool {
		return e.Type == election.EventHandoverFails &&
			strings.HasPrefix(e.Detail, "the disk of "+successor.cfg.Name+" ")
	}
	if !slices.ContainsFunc(oldMaster.events, namesDisk) {
		t.Errorf("the events are %+v, want a failed handover that names the successor's disk", oldMaster.events)
	}
}

// The successor reports a stall, and answers READY only after 1.4 s. The master keeps asking, and then hands over.
func TestSwitchoverOutlastsAShortPauseOfTheSuccessor(t *testing.T) {
	for _, order := range []election.Handover{{}, {To: id(low)}} {
		t.Run(fmt.Sprint("named=", !order.To.IsZero()), func(t *testing.T) {
			w, n, successor, _ := masterWithSlaves(t, waitsForSuccessor)
			n.step(order)
			w.run(700 * time.Millisecond)
			successor.send(heartbeat.KindHeartbeat, func(p *heartbeat.Packet) { p.Flags |= heartbeat.FlagStalled })
			w.run(700 * time.Millisecond)
			n.wantState(master)

			for range 6 {
				successor.send(heartbeat.KindReady)
				w.run(100 * time.Millisecond)
			}
			if n.state() == master || countEvents(n, election.EventHandoverFails) > 0 {
				t.Errorf("state = %v, events = %q, want a completed handover", n.state(), n.eventTypes())
			}
		})
	}
}

// No slave answers READY. A switchover then fails, and does so sooner if the successor is drained. A drained master
// resigns without a successor.
func TestHandoverGivesUpOnASuccessorThatDoesNotAnswer(t *testing.T) {
	for name, tt := range map[string]struct {
		order    election.Input
		flags    heartbeat.Flags
		within   time.Duration
		want     heartbeat.State
		failures int
	}{
		"switchover":               {election.Handover{To: id(low)}, 0, 2400 * time.Millisecond, master, 1},
		"the successor is drained": {election.Handover{To: id(low)}, heartbeat.FlagDrained, delay / 4, master, 1},
		"the master has to go":     {election.Drain{}, 0, delay / 2, slave, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w, n, successor, _ := masterWithSlaves(t, waitsForSuccessor)

			n.step(tt.order)
			successor.p.Flags |= tt.flags
			successor.send(heartbeat.KindHeartbeat)
			w.run(tt.within)

			if n.state() != tt.want || countEvents(n, election.EventHandoverFails) != tt.failures {
				t.Errorf("state = %v, events = %q, want %v and %d failed handovers",
					n.state(), n.eventTypes(), tt.want, tt.failures)
			}
		})
	}
}

func waitsForSuccessor(c *election.Config, _ *election.State) { c.HandoverWait = 4 * down }

// The slaves a and b each request a handover to themselves, and never answer READY. The second request makes the first
// handover fail early. A slave repeats its request for less time than the master would wait for the first successor.
func TestAnotherRequestEndsTheWaitForAnAnswer(t *testing.T) {
	w, n, a, b := masterWithSlaves(t, waitsForSuccessor, func(c *election.Config, _ *election.State) {
		c.Signed = true
	})

	for failures, requester := range []*fake{a, b} {
		for range 12 {
			requester.send(heartbeat.KindRequest, func(p *heartbeat.Packet) { p.Resigned.Heir = requester.id() })
			w.run(50 * time.Millisecond)
		}

		asked := n.lastSent(heartbeat.KindPrepare).Resigned.Heir
		if asked != requester.id() || countEvents(n, election.EventHandoverFails) != failures {
			t.Errorf("%v is asked after a request of %v, with the events %q", asked, requester.id(), n.eventTypes())
		}
	}
}

// The only candidate has long been silent, so the handover fails at once although the settings allow a wait.
func TestHandOverDoesNotWaitForASilentPeer(t *testing.T) {
	w, n, silent, witness := masterWithSlaves(t, waitsForSuccessor)
	silent.live = false
	witness.p.Flags &^= heartbeat.FlagCandidate
	w.run(2 * down)

	n.step(election.Handover{})
	w.run(delay)
	if countEvents(n, election.EventHandoverFails) != 1 {
		t.Errorf("the events are %q, want that the hand-over has failed", n.eventTypes())
	}
}

// A slave repeats its request to a master that does not answer, but not for longer than 2 s.
func TestRequestForHandOverExpires(t *testing.T) {
	w, n, _ := slaveWithMaster(t, signed)
	n.step(election.Request{To: n.cfg.Self})
	w.run(2 * time.Second)
	n.lastSent(heartbeat.KindRequest) // This fails the test if none was sent.

	n.clear()
	w.run(time.Second)
	if sent := n.kinds(); strings.Contains(sent, "request") {
		t.Errorf("after 2 s it sends %q, want no request", sent)
	}
}

// The only successor still copies the cache, or may not vote yet after its start (the embargo). A master that is
// stopped, drained or ordered to hand over works on until that has ended, even if the successor answers READY.
func TestHandoverWaitsForSuccessor(t *testing.T) {
	for name, flag := range map[string]heartbeat.Flags{
		"copying": heartbeat.FlagCopying,
		"embargo": heartbeat.FlagEmbargo,
	} {
		t.Run(name, func(t *testing.T) {
			for _, order := range []election.Input{election.Stop{}, election.Drain{}, election.Handover{To: id(low)}} {
				w, n, a, b := masterWithSlaves(t, func(c *election.Config, _ *election.State) {
					c.HandoverWait = 4 * down
				})
				b.live = false
				w.run(2 * down)
				a.p.Flags |= flag
				a.send(heartbeat.KindHeartbeat)

				n.step(order)
				for range 2 * retries {
					a.send(heartbeat.KindReady) // as earlier versions do
					w.run(delay)
					n.wantState(master)
				}

				a.p.Flags &^= flag
				a.send(heartbeat.KindHeartbeat)
				w.run(n.m.Timers().Prepared)
				a.send(heartbeat.KindReady)
				if n.state() == master {
					t.Errorf("%s, %T: %s is ready, and not taken", name, order, a.p.Name)
				}
			}

			// If no successor gets ready, a drained master resigns after the wait, and an unhealthy one at once.
			w, n, a, b := masterWithSlaves(t, waitsForSuccessor)
			a.p.Flags, b.p.Flags = a.p.Flags|flag, b.p.Flags|flag
			w.run(2 * delay)
			n.step(election.Drain{})
			if took := n.runUntil(slave, 5*down); took < 4*down {
				t.Errorf("drained after %v, want to wait %v", took, 4*down)
			}

			w, n, a, b = masterWithSlaves(t, waitsForSuccessor)
			a.p.Flags, b.p.Flags = a.p.Flags|flag, b.p.Flags|flag
			w.run(2 * delay)
			n.step(election.Health{OK: false})
			if took := n.runUntil(slave, 5*down); took > delay {
				t.Errorf("a master whose work fails goes after %v", took)
			}
		})
	}
}

// If all instances are stopped at once, the last master has no voters. It does not wait for a successor, so that its
// work has the rest of the lease to stop.
func TestHandoverWaitsWhileVotesLast(t *testing.T) {
	w, n, a, b := masterWithSlaves(t, quorum(2), func(c *election.Config, _ *election.State) {
		c.HandoverWait = 4 * down
	})
	w.run(2 * delay)
	for _, f := range []*fake{a, b} {
		f.send(heartbeat.KindLeave)
		f.live, f.grants = false, false
	}
	n.holdWork = true
	n.step(election.Stop{})
	n.wantState(draining)

	w.run(n.m.Timers().Lease / 2)
	n.wantState(draining)

	// Voters that fall silent may be back at once, so the master waits until a quarter of its lease is left.
	w, n, a, b = masterWithSlaves(t, quorum(2), func(c *election.Config, _ *election.State) {
		c.HandoverWait = 4 * down
	})
	w.run(2 * delay)
	a.send(heartbeat.KindLeave)
	a.live, a.grants, b.live, b.grants = false, false, false, false
	n.holdWork = true
	n.step(election.Stop{})
	n.wantState(master)

	n.runUntil(draining, down)
	w.run(n.m.Timers().Lease / 8)
	n.wantState(draining)
}

func TestSlaveThatIsCopyingOrInItsEmbargoDoesNotAgreeToTakeOver(t *testing.T) {
	prepare := func(n *node, m *fake) string {
		n.clear()
		m.send(heartbeat.KindPrepare, func(p *heartbeat.Packet) { p.Resigned.Heir = n.cfg.Self })
		return n.kinds()
	}
	_, n, m := slaveWithMaster(t)
	n.copying(true)
	if got := prepare(n, m); got != "" {
		t.Errorf("answers %q while its copy is not whole", got)
	}

	n.copying(false)
	if got := prepare(n, m); got != "ready" {
		t.Errorf("answers %q, want ready", got)
	}

	_, n, m = slaveWithMaster(t, quorum(2), saved(election.State{Promise: 4 * down}))
	if got := prepare(n, m); strings.Contains(got, "ready") {
		t.Errorf("answers %q in its embargo", got)
	}
}

// The transfer of a snapshot can crowd out the master's heartbeats, while those of the successor still arrive.
func TestHandoverWaitsForASuccessorThatMissesHeartbeats(t *testing.T) {
	w, n, a, b := masterWithSlaves(t, func(c *election.Config, _ *election.State) { c.HandoverWait = 4 * down })
	b.live = false
	w.run(2 * down)
	a.deaf = true
	w.run(down + delay)
	n.step(election.Stop{})
	w.run(down)
	n.wantState(master)

	a.deaf = false
	a.send(heartbeat.KindHeartbeat)
	w.run(n.m.Timers().Prepared)
	a.send(heartbeat.KindReady)
	if n.state() == master {
		t.Error("the successor hears this master again, and is not taken")
	}
	if p := n.lastSent(heartbeat.KindResign); p.Resigned.Heir != a.id() {
		t.Errorf("names %v as its successor", p.Resigned.Heir)
	}
}

// The whole cluster is being stopped, and the master has left. If the last copy of the cache is only in memory, its
// instance waits for a peer to copy it. A copy on disk survives the stop.
func TestLastInstanceLeavesAtOnceOnlyIfItsCacheIsOnDisk(t *testing.T) {
	for _, kept := range []bool{true, false} {
		t.Run(fmt.Sprint("kept=", kept), func(t *testing.T) {
			_, n, m := slaveWithMaster(t, func(c *election.Config, _ *election.State) {
				c.Kept = kept
				c.HandoverWait = 4 * down
			})
			n.copying(false)
			m.send(heartbeat.KindLeave)
			n.step(election.Stop{})
			if left := countEvents(n, election.EventStopped) > 0; left != kept {
				t.Errorf("has left = %v, want %v", left, kept)
			}
		})
	}
}

// The master hands over to a peer that never claims. It claims again only after the successor's head start and one more
// timeout, which lets all other slaves go first.
func TestResignedMasterClaimsLastIfItsSuccessorFallsSilent(t *testing.T) {
	const headStart = 3 * delay

	_, n, successor, bystander := masterWithSlaves(t)
	bystander.p.Flags = 0 // is there, and may not be master
	n.step(election.Handover{To: successor.id()})
	successor.send(heartbeat.KindReady)
	n.wantState(slave)

	successor.live = false
	took := n.runUntil(claiming, 4*down)
	if least := headStart + down; took < least || took > least+delay/2 {
		t.Errorf("claims after %v, want %v", took, least)
	}
}

func TestViewAndPacketsDistinguishAPauseFromAFailedCheck(t *testing.T) {
	w, n, _, _ := masterWithSlaves(t)
	n.step(election.Handover{NoClaimFor: down, Reason: "the command fails too often"})
	n.runUntil(slave, down)
	w.run(2 * delay)
	if v := n.m.View(w.now); !v.Unhealthy || v.Pause != "the command fails too often" {
		t.Errorf("view: unhealthy %v, pause %q", v.Unhealthy, v.Pause)
	}
	if f := n.lastSent(heartbeat.KindHeartbeat).Flags; !f.Has(heartbeat.FlagUnhealthy | heartbeat.FlagPaused) {
		t.Errorf("flags %b: others do not see the pause", f)
	}

	n.step(election.Resume{})
	n.step(election.Health{OK: false})
	w.run(2 * delay)
	if v := n.m.View(w.now); !v.Unhealthy || v.Pause != "" {
		t.Errorf("a failing check: unhealthy %v, pause %q", v.Unhealthy, v.Pause)
	}
	if f := n.lastSent(heartbeat.KindHeartbeat).Flags; !f.Has(heartbeat.FlagUnhealthy) || f.Has(heartbeat.FlagPaused) {
		t.Errorf("flags %b of a failing check", f)
	}
}

// A check that runs only on the master cannot pass again on a slave, so its failure must end by itself.
func TestMasterCheckEndsInPause(t *testing.T) {
	w, n, _, _ := masterWithSlaves(t)
	n.step(election.Health{OK: false, NoClaimFor: 2 * down})
	n.runUntil(slave, down)
	w.run(delay)
	if v := n.m.View(w.now); v.PauseLeft < down || v.Pause != "the health check has failed" {
		t.Errorf("the pause %q lasts %v, want one for the failed check of at least %v", v.Pause, v.PauseLeft, down)
	}

	w.run(2 * down)
	if n.m.View(w.now).Unhealthy {
		t.Error("the failure outlasts the pause")
	}
}

// The master's check fails during a maintenance, which defers the handover. After the maintenance, the master stays if
// the check passes within the time Recheck.
func TestHealthIsCheckedAgainAfterMaintenance(t *testing.T) {
	for _, recovers := range []bool{true, false} {
		t.Run(fmt.Sprint("recovers=", recovers), func(t *testing.T) {
			w, n, _, _ := masterWithSlaves(t)
			n.step(election.SetMaintenance{For: time.Hour})
			n.step(election.Health{OK: false, NoClaimFor: time.Hour, Recheck: 2 * down})
			w.run(3 * down)

			// The operator ends the maintenance.
			n.step(election.SetMaintenance{})
			w.run(down)
			if recovers {
				n.step(election.Health{OK: true})
			}
			w.run(2 * down)

			if state := n.m.View(w.now).State; (state == heartbeat.StateMaster) != recovers {
				t.Errorf("state = %v, want master = %v", state, recovers)
			}
		})
	}
}

// A master that restarts during maintenance takes its role back only if it finds the cluster running. A peer whose
// first packet has the state listening has just restarted too.
func TestWholeClusterRestartsInMaintenance(t *testing.T) {
	for first, want := range map[heartbeat.State]heartbeat.State{
		heartbeat.StateSlave:     heartbeat.StateMaster,
		heartbeat.StateListening: heartbeat.StateSlave,
	} {
		t.Run(fmt.Sprint("first=", first), func(t *testing.T) {
			w := newWorld(t)
			maintenance := heartbeat.Maintenance{Version: 1, Left: time.Hour}
			n := w.node(me, saved(election.State{MaxEpoch: 3, Reigned: 3, OwnTerm: 3, Maintenance: maintenance}))
			w.slave(high).send(heartbeat.KindHeartbeat, func(p *heartbeat.Packet) { p.State = first })

			w.run(3 * down)
			if got := n.state(); got != want {
				t.Errorf("beside a peer that was %v at first the state is %v, want %v", first, got, want)
			}
		})
	}
}
