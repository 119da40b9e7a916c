package election_test

import (
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
)

func TestTakeoverFromASilentMaster(t *testing.T) {
	for name, tt := range map[string]struct {
		outOfSync time.Duration // for how long the master was still heard after this slave had been in sync
		set       time.Duration
		peerHas   uint64
		waits     bool
	}{
		"in sync":             {peerHas: 5},
		"out of sync":         {outOfSync: 2 * delay, peerHas: 5, waits: true},
		"promote.wait is set": {set: down, peerHas: 5, waits: true},
		"a peer has more":     {peerHas: 6, waits: true},
	} {
		t.Run(name, func(t *testing.T) {
			w, n, m := following(t, promoteWait(tt.set))
			w.slave(low).p.Log = pos(7, tt.peerHas)
			n.inStep(pos(7, 5), w.now)
			m.live = true
			w.run(tt.outOfSync)
			m.live = false
			if took := n.until(claiming, 3*down); (took > down+delay/2) != tt.waits {
				t.Errorf("claims after %v, want a wait: %v", took, tt.waits)
			}
		})
	}
}

func TestRestartWithoutAQuorum(t *testing.T) {
	for name, tt := range map[string]struct {
		concluded bool
		lastTerm  uint64
		warns     bool
	}{
		"a graceful stop": {true, 7, false},
		"a crash":         {false, 7, true},
		"a later term":    {true, 8, true},
	} {
		n := newWorld(t).node(me, saved(election.State{Reigned: tt.lastTerm, MaxEpoch: tt.lastTerm}))
		n.step(election.LogAt{Log: pos(7, 5), Sync: true, Concluded: tt.concluded})
		n.until(master, 4*down)
		if n.warned() != tt.warns {
			t.Errorf("after %s the events are %q", name, n.eventTypes())
		}
	}
}

func TestNewMasterCopiesFromNoPeerThatRefuses(t *testing.T) {
	for refuses, want := range map[bool]int{false: 1, true: 0} {
		w := newWorld(t)
		n, peer := w.node(me), w.slave(high)
		peer.p.Cache = peer.addr
		w.run(5 * delay / 2)
		peer.live = false
		peer.send(heartbeat.KindHeartbeat)

		// The peer's silence is reported, but has not lasted for a lease.
		n.until(heartbeat.StateClaiming, 2*down)
		w.run(delay / 2)
		if refuses {
			n.step(election.Refused{Peer: peer.id()})
		}
		n.until(heartbeat.StateMaster, down)

		i := slices.IndexFunc(n.events, func(e election.Event) bool { return e.Type == election.EventBarrier })
		if got := n.events[i].Addrs; len(got) != want {
			t.Errorf("refuses %v: it copies from %v, want %d caches", refuses, got, want)
		}
	}
}
