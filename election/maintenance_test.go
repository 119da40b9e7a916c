package election_test

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestHealthIsCheckedAgainAfterMaintenance(t *testing.T) {
	for _, recovers := range []bool{true, false} {
		w, n, _, _ := reigning(t)
		n.step(election.SetMaintenance{For: time.Hour})
		n.step(election.Health{NoClaimFor: time.Hour, Recheck: 2 * down})
		w.run(3 * down)
		n.step(election.SetMaintenance{})
		if w.run(down); recovers {
			n.step(election.Health{OK: true})
		}
		w.run(2 * down)
		if state := n.m.View(w.now).State; (state == heartbeat.StateMaster) != recovers {
			t.Errorf("recovers %v: the state is %v", recovers, state)
		}
	}
}
