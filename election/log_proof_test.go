package election_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// The peer's log grows after the election, and the winner never copies it.
func TestWinnerYieldsToAnEligiblePeerWithALongerLog(t *testing.T) {
	for name, tt := range map[string]struct {
		sync, drained bool
		yields        bool
	}{
		"the peer can take over": {sync: true, yields: true},
		"the peer is drained":    {sync: true, drained: true},
		"no commit was awaited":  {},
	} {
		t.Run(name, func(t *testing.T) {
			w, a, b, c := threeVoters(t, false)
			at := func(record uint64) election.LogAt {
				return election.LogAt{Log: pos(1, record), Sync: tt.sync, Async: !tt.sync}
			}
			for _, n := range w.nodes {
				n.step(at(5))
			}
			if tt.drained {
				c.step(election.Drain{})
			}
			w.run(2 * delay)
			a.frozen, b.holdBarrier = true, true
			b.until(heartbeat.StateOpening, 2*down)
			b.clear()
			c.step(at(9))
			w.run(2 * delay)
			b.holdBarrier = false
			b.step(election.BarrierDone{Epoch: b.m.View(w.now).Epoch})
			w.run(2 * down)
			forCache := func(e election.Event) bool { return strings.Contains(e.Detail, "may be missing here") }
			yielded := slices.ContainsFunc(b.events, forCache)
			if yielded != tt.yields || (b.state() == heartbeat.StateMaster) == tt.yields {
				t.Errorf("the state is %v, and the events are %q", b.state(), b.eventTypes())
			}
		})
	}
}
