package election_test

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
)

func TestInstanceWithAnUnreadableCopyBecomesMasterOnlyByForce(t *testing.T) {
	w := newWorld(t)
	n := w.node(1)
	n.step(election.LogAt{Unreadable: true})

	w.run(time.Minute)
	n.step(election.Promote{})
	w.run(time.Minute)
	if v := n.m.View(w.now); v.State.Reigns() || v.Pause == "" {
		t.Fatalf("the state is %v with the pause %q, want a slave that says why it waits", v.State, v.Pause)
	}

	n.step(election.Promote{Force: true})
	w.runUntilMaster(n)
}
