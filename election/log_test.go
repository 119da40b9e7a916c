package election_test

import (
	"testing"
	"time"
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
