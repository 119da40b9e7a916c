package election_test

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// A voter that has stored the list, and whose vote may be with a claimer, does not allow the next step.
func TestStepWaitsForVotersOfTheMaster(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, quorum(2))
	voter := func(id byte) *fake {
		f := w.voter(id, 2)
		f.p.Traits, f.p.Wish, f.p.Mark = heartbeat.TraitVoters, 1, uint16(id)
		return f
	}
	voter(high) // keeps the lease, and never stores the list
	leaving := voter(high + 1)
	leaving.grants = false
	n.until(master, 4*down)
	w.run(down)
	first := n.disk.Voters
	leaving.p.Voters, leaving.p.Wish = first, 0
	voter(high + 2)
	if w.run(2 * down); first.Total() != 3 || n.disk.Voters != first {
		t.Fatalf("the voters were %v, and are %v", first, n.disk.Voters)
	}
	leaving.grants = true
	if w.run(down); n.disk.Voters == first {
		t.Error("the voters do not change, although a majority has stored them and votes for the master")
	}
}
