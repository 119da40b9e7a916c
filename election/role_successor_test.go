package election_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestMasterWorksOnUntilTheSuccessorsTestWriteIsDone(t *testing.T) {
	w, a, b, _ := threeMembers(t)
	b.holdSave = true
	a.step(election.Handover{To: b.cfg.Self})
	w.run(10 * time.Second)
	a.is(heartbeat.StateMaster)
	b.holdSave = false
	b.step(election.Saved{Seq: b.saveSeq})
	b.until(heartbeat.StateMaster, delay)
}

func TestFailedHandOverNamesThePeerWhoseDiskHangs(t *testing.T) {
	w, a, b, _ := threeMembers(t)
	b.holdSave = true
	a.step(election.Handover{To: b.cfg.Self})
	w.run(14 * time.Second)
	a.is(heartbeat.StateMaster)
	namesDisk := func(e election.Event) bool {
		return e.Type == election.EventHandoverFails && strings.HasPrefix(e.Detail, "the disk of "+b.cfg.Name+" ")
	}
	if !slices.ContainsFunc(a.events, namesDisk) {
		t.Errorf("the events are %+v", a.events)
	}
}

func TestSwitchoverOutlastsAShortPauseOfTheSuccessor(t *testing.T) {
	for _, order := range []election.Handover{{}, {To: id(low)}} {
		w, n, a, _ := reigning(t, waitsForSuccessor)
		n.step(order)
		w.run(700 * time.Millisecond)
		a.send(heartbeat.KindHeartbeat, func(p *heartbeat.Packet) { p.Flags |= heartbeat.FlagStalled })
		w.run(700 * time.Millisecond)
		n.is(master)
		for range 6 {
			a.send(heartbeat.KindReady)
			w.run(100 * time.Millisecond)
		}
		if n.state() == master || countEvents(n, election.EventHandoverFails) > 0 {
			t.Errorf("after %+v the state is %v, with the events %q", order, n.state(), n.eventTypes())
		}
	}
}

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
		w, n, a, _ := reigning(t, waitsForSuccessor)
		n.step(tt.order)
		a.p.Flags |= tt.flags
		a.send(heartbeat.KindHeartbeat)
		w.run(tt.within)
		if n.state() != tt.want || countEvents(n, election.EventHandoverFails) != tt.failures {
			t.Errorf("%s: the state is %v, with the events %q", name, n.state(), n.eventTypes())
		}
	}
}

func waitsForSuccessor(c *election.Config, _ *election.State) { c.HandoverWait = 4 * down }

// A slave repeats its request for less time than the master would wait for the first successor.
func TestAnotherRequestEndsTheWaitForAnAnswer(t *testing.T) {
	w, n, a, b := reigning(t, waitsForSuccessor, func(c *election.Config, _ *election.State) { c.Signed = true })
	for failures, requester := range []*fake{a, b} {
		for range 12 {
			requester.send(heartbeat.KindRequest, func(p *heartbeat.Packet) { p.Resigned.Heir = requester.id() })
			w.run(50 * time.Millisecond)
		}
		asked := n.last(heartbeat.KindPrepare).Resigned.Heir
		if asked != requester.id() || countEvents(n, election.EventHandoverFails) != failures {
			t.Errorf("%v is asked after a request of %v, with the events %q", asked, requester.id(), n.eventTypes())
		}
	}
}

func TestHandOverDoesNotWaitForASilentPeer(t *testing.T) {
	w, n, silent, witness := reigning(t, waitsForSuccessor)
	silent.live = false
	witness.p.Flags &^= heartbeat.FlagCandidate
	w.run(2 * down)

	n.step(election.Handover{})
	w.run(delay)
	if countEvents(n, election.EventHandoverFails) != 1 {
		t.Errorf("the events are %q, want that the hand-over has failed", n.eventTypes())
	}
}

func TestRequestForHandOverExpires(t *testing.T) {
	w, n, _ := following(t, signed)
	n.step(election.Request{To: n.cfg.Self})
	w.run(2 * time.Second)
	n.last(heartbeat.KindRequest)

	n.clear()
	w.run(time.Second)
	if sent := n.kinds(); strings.Contains(sent, "request") {
		t.Errorf("after 2 s it sends %q, want no request", sent)
	}
}
