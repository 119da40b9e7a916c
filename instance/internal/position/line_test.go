package position

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// The slaves at the positions 1 and 2 may be starting too, so the third waits for their first pings.
func TestStartingSlaveKeepsItsConfiguredPositionForTheTimeout(t *testing.T) {
	cfg := config()
	cfg.Self = fixed(0x50)
	cfg.Position = 3
	w := newWorld(t, cfg)

	if w.pass(cfg.Timeout - cfg.Interval/2); w.m.place.n != 3 {
		t.Errorf("the position before the timeout is %d, want 3", w.m.place.n)
	}
	if w.pass(3 * cfg.Interval / 2); w.m.place.n == 3 {
		t.Error("the position after the timeout is still 3, want the slave to have moved up")
	}
}

func TestInstanceWithAnUnreadableCopyBecomesMasterOnlyByForce(t *testing.T) {
	cfg := config()
	w := newWorld(t, cfg).do(election.LogAt{Unreadable: true})

	if w.pass(3 * cfg.Timeout).do(election.Promote{}); w.m.state != heartbeat.StateSlave {
		t.Fatalf("the state is %v, want a slave", w.m.state)
	}
	if w.do(election.Promote{Force: true}); !w.m.state.Reigns() {
		t.Errorf("the state after the forced promotion is %v, want a master", w.m.state)
	}
}
