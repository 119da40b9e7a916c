package election_test

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// openedInSync returns Event.WasInSync of the node's term.
func (n *node) openedInSync() bool {
	for _, e := range n.events {
		if e.Type == election.EventOpened {
			return e.WasInSync
		}
	}
	return false
}

// The master takes seconds to die, so its last confirmation to the slave is long over.
func TestNoticeOfADeathProvesThatASlaveWasInSync(t *testing.T) {
	for _, c := range []struct {
		name     string
		lastList heartbeat.LogPos
		isListed bool
		dying    time.Duration
		wantSure bool
	}{
		{name: "its log has the last list", lastList: pos(7, 5), isListed: true, dying: 2 * delay, wantSure: true},
		{name: "it lacks the last list", lastList: pos(7, 6), isListed: true, dying: 2 * delay},
		{name: "the last list lacks it", lastList: pos(7, 5), dying: 2 * delay},
		{name: "the notice has no position", isListed: true, dying: 2 * delay},
		{name: "the master was frozen for long", lastList: pos(7, 5), isListed: true, dying: down - delay/10},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, n, m := slaveWithMaster(t)
			confirmedUntil := time.Duration(0)
			if c.isListed {
				confirmedUntil = w.now - delay
			}
			n.inStep(pos(7, 5), confirmedUntil)

			w.run(c.dying)
			n.step(election.Died{Obituary: m.obituary(), At: w.now, LastList: c.lastList})
			took := n.runUntil(master, 3*down)

			isQuick := took < delay
			warns := countEvents(n, election.EventMaybeLost) > 0
			if warns == c.wantSure || n.openedInSync() != c.wantSure || (c.wantSure && !isQuick) {
				t.Errorf("takes over after %v, warns = %v, was in sync = %v; want sure = %v",
					took, warns, n.openedInSync(), c.wantSure)
			}
		})
	}
}

// A master acknowledges a new slave only with its next heartbeat, but its cache lists that slave at once.
func TestNoticeOfADeathCountsBeforeTheFirstAcknowledgement(t *testing.T) {
	for dying, wantSure := range map[time.Duration]bool{delay / 2: true, down: false} {
		w := newWorld(t)
		n := w.node(me)
		w.run(delay / 2)

		m := w.fake(high).masterOfEpoch(7)
		m.deaf = true
		m.send(heartbeat.KindHeartbeat)
		n.inStep(pos(7, 5), w.now)

		w.run(dying - delay/10)
		n.step(election.Died{Obituary: m.obituary(), At: w.now, LastList: pos(7, 5)})
		took := n.runUntil(master, 3*down)

		warns := countEvents(n, election.EventMaybeLost) > 0
		if warns == wantSure || (wantSure && took >= delay) {
			t.Errorf("dying for %v: takes over after %v, warns = %v; want sure = %v", dying, took, warns, wantSure)
		}
	}
}

func TestRestartedClusterWaitsOnlyForAMissingCopy(t *testing.T) {
	for _, c := range []struct {
		name        string
		formerPeers []string
		lastTerm    uint64
		wantWait    bool
	}{
		{name: "all are back", formerPeers: []string{"b"}, lastTerm: 7},
		{name: "one is missing", formerPeers: []string{"b", "c"}, lastTerm: 7, wantWait: true},
		{name: "the peers are not known", lastTerm: 7, wantWait: true},
		{name: "its log lacks the last term", formerPeers: []string{"b"}, lastTerm: 8, wantWait: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			n := w.node(me, func(cfg *election.Config, saved *election.State) {
				cfg.FormerPeers = c.formerPeers
				saved.MaxEpoch = c.lastTerm
				saved.Reigned = c.lastTerm
			})
			n.inStep(pos(7, 5), 0)

			peer := w.slave(high)
			peer.p.Name = "b"
			peer.p.Log = pos(7, 4)
			peer.live = true

			if took := n.runUntil(claiming, 4*down); (took >= 2*down) != c.wantWait {
				t.Errorf("claims after %v, want a wait beyond the listening = %v", took, c.wantWait)
			}
		})
	}
}
