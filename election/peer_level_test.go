package election_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

var (
	tooOld = release.Levels{Level: release.OldestLevel - 1}
	tooNew = release.Levels{Level: release.Level + 2, Oldest: release.Level + 1}
)

// announce lets a fake send these levels.
func (f *fake) announce(levels release.Levels) *fake {
	f.p.Traits |= announce.TraitSections
	f.p.Levels = levels
	return f
}

// wantRefusal fails the test unless the node has left because of a peer, and has only listened before.
func (n *node) wantRefusal(t *testing.T) {
	t.Helper()
	if got := n.eventTypes(); !strings.HasSuffix(got, "peer.unsupported stopped") {
		t.Errorf("events = %q, want a refusal at the end", got)
	}
	tookPart := func(p heartbeat.Packet) bool { return p.State != listening || !p.Promise.Instance.IsZero() }
	if slices.ContainsFunc(n.sent, tookPart) {
		t.Errorf("the node has sent %+v, want only packets of a listener", n.sent)
	}
}

func TestStartingInstanceRefusesAnAnnouncedLevel(t *testing.T) {
	for _, levels := range []release.Levels{tooOld, tooNew} {
		w := newWorld(t)
		n := w.node(me)
		w.fake(high).masterOfEpoch(7).announce(levels).live = true
		w.run(2 * down)
		n.wantRefusal(t)
	}
}

func TestStartingInstanceFollowsAMasterOfItsRelease(t *testing.T) {
	w := newWorld(t)
	n := w.node(me)
	w.fake(high).masterOfEpoch(7).announce(release.Own()).send(heartbeat.KindHeartbeat)
	n.wantState(slave)

	if got := n.lastSent(heartbeat.KindHeartbeat).Levels; got != release.Own() {
		t.Errorf("announced levels = %+v, want %+v", got, release.Own())
	}
}

func TestStartingInstanceRefusesAnInstanceWithoutLevels(t *testing.T) {
	w := newWorld(t)
	n := w.node(me)
	old := w.fake(high).masterOfEpoch(7).announce(release.Levels{})
	old.p.Cache = old.addr
	old.send(heartbeat.KindHeartbeat)
	n.wantRefusal(t)
}

func TestWitnessDatabaseDoesNotEndTheStartBeforeTheMasterIsHeard(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, quorum(2))
	old := w.fake(high).masterOfEpoch(7).announce(tooOld)
	database := w.fake(low)
	database.addr = netip.AddrPort{}

	database.send(heartbeat.KindHeartbeat, sees(old, 1))
	old.send(heartbeat.KindHeartbeat)
	n.wantRefusal(t)
}

func TestRunningInstanceStaysBesideAnOldPeer(t *testing.T) {
	w := newWorld(t)
	n := w.node(me)
	w.runUntilMaster(n)
	w.slave(high).announce(tooOld)
	w.run(3 * down)

	n.wantState(master)
	if peers := n.m.View(w.now).Peers; len(peers) != 1 || !peers[0].Confirmed || peers[0].Levels != tooOld {
		t.Errorf("peers = %+v, want one that is in contact and too old", peers)
	}
}
