package election_test

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

const billing, mailer = 1, 2

func runsBilling(c *election.Config, _ *election.State) { c.Program = billing }

// runs lets a fake announce a service, or none with 0.
func (f *fake) runs(program uint32) *fake {
	f.p.Traits |= announce.TraitSections
	f.p.Program = program
	return f
}

// wantOtherService fails the test unless the node has left with the remedy, and has followed no master.
func (n *node) wantOtherService(t *testing.T) {
	t.Helper()
	if got := n.eventTypes(); !strings.HasSuffix(got, "peer.unsupported stopped") {
		t.Fatalf("events = %q, want a refusal at the end", got)
	}

	for _, e := range n.events {
		if e.Type == election.EventMaster && !e.Peer.IsZero() {
			t.Errorf("the node has followed %v, want no master", e.Peer)
		}
		if e.Type == election.EventUnsupported && !strings.Contains(e.Detail, "set failover.cluster") {
			t.Errorf("the refusal says %q, want the setting", e.Detail)
		}
	}
}

func TestNewcomerLeavesAMasterOfAnotherService(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, runsBilling)
	stranger := w.fake(high).masterOfEpoch(7).runs(mailer)

	// The heartbeat of a witness, which announces no service, comes first.
	w.fake(low).send(heartbeat.KindHeartbeat, sees(stranger, 1))
	stranger.send(heartbeat.KindHeartbeat)
	n.wantOtherService(t)
}

func TestNewcomerLeavesASlaveOfAnotherServiceWhoseMasterItDoesNotHear(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, runsBilling)
	unheard := w.fake(high).masterOfEpoch(7)

	w.run(3 * delay)
	w.fake(low).runs(mailer).send(heartbeat.KindHeartbeat, sees(unheard, 1))
	n.wantOtherService(t)
}

func TestNewcomerJoinsUnlessBothAnnounceDifferentServices(t *testing.T) {
	for _, c := range []struct{ own, masters uint32 }{{billing, billing}, {billing, 0}, {0, mailer}} {
		w := newWorld(t)
		n := w.node(me, func(cfg *election.Config, _ *election.State) { cfg.Program = c.own })
		m := w.fake(high).masterOfEpoch(7).runs(c.masters)

		// A stray slave of another service keeps nobody out.
		w.fake(low).runs(mailer).send(heartbeat.KindHeartbeat, sees(m, 1))
		m.send(heartbeat.KindHeartbeat)
		if got := n.m.View(w.now).Follow.Instance; got != m.id() {
			t.Errorf("%+v: the node follows %v, want the master", c, got)
		}
	}
}

func TestMemberStaysBesideAMasterOfAnotherService(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, runsBilling)
	w.fake(low).masterOfEpoch(7).send(heartbeat.KindHeartbeat)

	w.fake(high).masterOfEpoch(8).runs(mailer).send(heartbeat.KindHeartbeat)
	if got := n.eventTypes(); strings.Contains(got, "stopped") {
		t.Errorf("events = %q, want that the node stays", got)
	}
}

func TestOfTwoServicesThatStartTogetherOneLeaves(t *testing.T) {
	w := newWorld(t)
	first := w.node(me, runsBilling)
	second := w.node(high, func(c *election.Config, _ *election.State) { c.Program = mailer })
	w.run(3 * down)

	if strings.Contains(first.eventTypes(), "stopped") {
		first, second = second, first
	}
	first.wantState(master)
	second.wantOtherService(t)
}
