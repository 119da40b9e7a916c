package election_test

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// removalOf returns the input that removes n from the cluster for good.
func removalOf(n *node) election.Members {
	v := n.m.View(n.w.now)
	return election.Members{Removals: []election.Removal{{Member: v.Member, Final: true, List: v.List}}}
}

// threeMembers returns a master and two slaves that have agreed on the voters.
func threeMembers(t *testing.T) (w *world, a, b, c *node) {
	w = newWorld(t)
	at := func(position uint16) option {
		return func(c *election.Config, _ *election.State) { c.Quorum, c.Position = 2, position }
	}
	a, b, c = w.node(1, at(1)), w.node(2, at(2)), w.node(3, at(3))
	w.asMaster(a)
	return w, a, b, c
}

func TestRemovedMasterHandsOverAndLosesItsSeat(t *testing.T) {
	w, a, b, _ := threeMembers(t)
	for _, n := range w.nodes {
		n.step(removalOf(a))
	}
	b.until(heartbeat.StateMaster, down)
	a.until(heartbeat.StateFault, 4*down)
	if v := a.m.View(w.now); !v.Removed || !strings.Contains(v.Fault, "removed") {
		t.Errorf("Removed is %v, and the fault is %q", v.Removed, v.Fault)
	}
	if voters := b.m.View(w.now).Voters; len(voters) != 2 {
		t.Errorf("the voters are %+v, want the other two", voters)
	}
}

// The master has not learned of the removal, so it keeps the member on the list of voters.
func TestRemovedMemberVotesWhileItIsListed(t *testing.T) {
	w, a, b, c := threeMembers(t)
	b.step(removalOf(b))
	c.frozen = true
	w.run(3 * down)
	a.is(heartbeat.StateMaster)
	b.is(heartbeat.StateSlave)
	if why := b.m.View(w.now).Pause; !strings.Contains(why, "removed") {
		t.Errorf("the reason why it may not become master is %q", why)
	}
}

// The member has not learned of its removal, so it claims.
func TestRemovedMemberGetsNoVote(t *testing.T) {
	for _, removed := range []bool{false, true} {
		w, a, b, c := threeMembers(t)
		c.step(election.Drain{})
		if removed {
			c.step(removalOf(b))
		}
		a.frozen = true
		w.run(4 * down)
		if b.state().Reigns() == removed {
			t.Errorf("removed %v: the state is %v", removed, b.state())
		}
	}
}

func TestSilentMemberThatIsDeclaredGoneIsNotMissed(t *testing.T) {
	w, a, _, c := threeMembers(t)
	in := removalOf(c)
	in.Removals[0].Final = false
	c.frozen = true
	w.run(2 * down)
	if missing := a.m.View(w.now).Missing; len(missing) != 1 {
		t.Fatalf("after the crash %q is missing", missing)
	}
	a.step(in)
	if missing := a.m.View(w.now).Missing; len(missing) > 0 {
		t.Errorf("after the removal %q is missing", missing)
	}
}
