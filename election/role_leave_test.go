package election_test

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// threeThatWait returns a master and two slaves that allow time for a hand-over when they are stopped.
func threeThatWait(t *testing.T) (w *world, a *node, slaves []*node) {
	w = mesh(t, 3, quorum(2), func(c *election.Config, _ *election.State) { c.HandoverWait = 2 * down })
	w.run(4 * down)
	a = w.one()
	for _, n := range w.nodes {
		if n != a {
			slaves = append(slaves, n)
		}
	}
	return w, a, slaves
}

func (n *node) hasLeft() bool { return countEvents(n, election.EventStopped) > 0 }

func TestStoppingSlaveLeavesAtOnceIfAnotherStays(t *testing.T) {
	w, _, slaves := threeThatWait(t)
	slaves[0].step(election.Stop{})
	w.run(20 * flight)
	if !slaves[0].hasLeft() {
		t.Errorf("it has not left: %q", slaves[0].eventTypes())
	}
}

func TestLastSlaveWaitsBrieflyForItsMasterToStop(t *testing.T) {
	w, _, slaves := threeThatWait(t)
	slaves[1].frozen = true
	w.run(2 * down)
	slaves[0].step(election.Stop{})
	w.run(20 * flight)
	if slaves[0].hasLeft() {
		t.Fatal("it has left at once")
	}
	w.run(down)
	if !slaves[0].hasLeft() {
		t.Error("it still waits for a master that is not stopping")
	}
}

func TestSlavesKeepTheMajorityUntilTheMastersWorkHasStopped(t *testing.T) {
	w, a, slaves := threeThatWait(t)
	a.holdWork = true
	for _, n := range w.nodes {
		n.step(election.Stop{})
	}
	w.run(5 * down)
	a.is(heartbeat.StateDraining)
	if slaves[0].hasLeft() && slaves[1].hasLeft() {
		t.Fatal("both slaves have left while the master drains")
	}
	a.step(election.WorkStopped{})
	w.run(down)
	for _, n := range w.nodes {
		if !n.hasLeft() {
			t.Errorf("%s has not left: %q", n.cfg.Name, n.eventTypes())
		}
	}
}
