package election_test

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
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

// A voter that returns is not ready until it has its seat back, unless the master's release will never give it back.
func TestJoining(t *testing.T) {
	for _, lends := range []bool{true, false} {
		w := newWorld(t)
		n := w.node(me, quorum(2), saved(election.State{Mark: 1, Served: true, Since: heartbeat.Version{Epoch: 1}}))
		list := heartbeat.Voters{Epoch: 5, Quorum: 2}
		voters := []*fake{w.voter(high, 2).reigns(5), w.voter(high+1, 2), w.voter(high+2, 2)}
		for _, f := range voters {
			list.Add(heartbeat.Seat{Node: [4]byte(f.p.Node[:4]), Mark: 1, Votes: 1})
		}
		for i, f := range voters {
			f.p.Traits, f.p.Wish, f.p.Mark, f.p.Voters = heartbeat.TraitVoters|heartbeat.TraitSections, 1, 1, list
			f.p.Seniority = heartbeat.Seniority{Sent: lends || i > 0, Served: true, Since: list.Version()}
		}
		if w.run(2 * delay); !n.m.View(w.now).Joining {
			t.Errorf("lends %v: it is ready in its embargo", lends)
		}
		if w.run(2 * down); n.m.View(w.now).Joining != lends {
			t.Errorf("lends %v: Joining is %v", lends, !lends)
		}
	}
}

// A new voter does not count while it is listed beside the voter that it replaces, because the quorum is raised then.
func TestJoiningLastsUntilTheLastStep(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, quorum(2), saved(election.State{Mark: 1}))
	voters := []*fake{w.voter(high, 2).reigns(5), w.voter(high+1, 2)}
	own, dead := [4]byte(n.cfg.Node[:4]), [4]byte{9}
	publish := func(number uint32, q uint8, others ...[4]byte) {
		list := heartbeat.Voters{Epoch: 5, N: number, Quorum: q}
		for _, node := range append(others, [4]byte(voters[0].p.Node[:4]), [4]byte(voters[1].p.Node[:4])) {
			list.Add(heartbeat.Seat{Node: node, Mark: 1, Votes: 1})
		}
		for _, f := range voters {
			f.p.Traits, f.p.Wish, f.p.Mark, f.p.Voters = heartbeat.TraitVoters|heartbeat.TraitSections, 1, 1, list
			f.p.Seniority = heartbeat.Seniority{Sent: true, Served: true, Since: heartbeat.Version{Epoch: 1}}
		}
		w.run(2 * down)
	}
	publish(1, 2, dead)
	if publish(2, 3, dead, own); !n.m.View(w.now).Joining {
		t.Error("it counts as one of four voters, of which three are needed")
	}
	if publish(3, 2, own); n.m.View(w.now).Joining {
		t.Error("it does not count after the last step")
	}
}
