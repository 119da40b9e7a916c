package election_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestHealthIsCheckedAgainAfterMaintenance(t *testing.T) {
	for _, recovers := range []bool{true, false} {
		t.Run(fmt.Sprint("recovers=", recovers), func(t *testing.T) {
			w, n, _, _ := reigning(t)
			n.step(election.SetMaintenance{For: time.Hour})
			n.step(election.Health{NoClaimFor: time.Hour, Recheck: 2 * down})
			w.run(3 * down)
			n.step(election.SetMaintenance{})
			w.run(down)
			if recovers {
				n.step(election.Health{OK: true})
			}
			w.run(2 * down)
			if state := n.m.View(w.now).State; (state == heartbeat.StateMaster) != recovers {
				t.Errorf("recovers %v: the state is %v", recovers, state)
			}
		})
	}
}

// A master that restarts during maintenance takes its role back only if it finds the cluster running.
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
