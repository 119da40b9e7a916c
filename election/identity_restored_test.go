package election_test

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// seatedAs makes a node one of the voters me, low and high, whose marks are those numbers. It has reached the record
// n, and remembers that the others have reached record 5.
func seatedAs(b byte, n uint64) option {
	return func(c *election.Config, s *election.State) {
		c.Cluster, c.Quorum, c.Commits = "test", 2, true
		*s = election.State{Reigned: 1, Mark: uint16(b), Served: true, Voters: heartbeat.Voters{Epoch: 1, Quorum: 2}}
		s.Progress.Reached = heartbeat.LogPos{Epoch: 1, N: n}
		for i, voter := range []byte{me, low, high} {
			node := config(voter).Node
			seat := heartbeat.Seat{Node: [4]byte(node[:4]), Mark: uint16(voter), Votes: 1}
			s.Voters.Add(seat)
			s.Progress.Voters[i].Voter = seat.Machine()
			s.Progress.Voters[i].Reached = heartbeat.LogPos{Epoch: 1, N: 5}
		}
	}
}

// renamedAs gives a node the name x after a boot.
func renamedAs(container bool) option {
	return func(c *election.Config, s *election.State) {
		renamed, keepsID := s.Renamed(container)
		renamed.Former, c.Name = c.Name, "x"
		if *s = renamed; !keepsID {
			c.Node = heartbeat.NewNodeID("test", c.Name)
		}
	}
}

func anotherInstance(c *election.Config, _ *election.State) { c.Self[0]++ }

func TestOldCopy(t *testing.T) {
	raised := func(c *election.Config, _ *election.State) { c.Generation = 1 }
	for name, tt := range map[string]struct {
		peer, copy     []option
		newMark, newID bool
	}{
		"the original":          {copy: []option{seatedAs(low, 5)}},
		"a snapshot":            {copy: []option{seatedAs(low, 4)}, newMark: true},
		"another generation":    {copy: []option{seatedAs(low, 4), raised}, peer: []option{raised}},
		"a container made anew": {copy: []option{seatedAs(low, 5), renamedAs(true)}},
		"a cloned container":    {copy: []option{seatedAs(low, 4), renamedAs(true)}, newID: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.node(me, append([]option{seatedAs(me, 5)}, tt.peer...)...)
			n := w.node(low, tt.copy...)
			w.run(4 * delay) // the embargo lasts longer, so nobody has voted yet
			first, last := n.sent[0], n.last(heartbeat.KindHeartbeat)
			if (first.Mark != last.Mark) != tt.newMark || (first.Node != last.Node) != tt.newID {
				t.Errorf("from id %x and mark %d to %x and %d", first.Node, first.Mark, last.Node, last.Mark)
			}
			if got := countEvents(n, election.EventClone); (got == 1) != (tt.newMark || tt.newID) {
				t.Errorf("%d events clone", got)
			}
			if stale := w.nodes[0].last(heartbeat.KindHeartbeat).Progress.Stale; stale != [2][4]byte{} {
				t.Errorf("the peer still names %x", stale)
			}
		})
	}
}

// A directory whose log has come as far as a peer remembers has forgotten nothing. It has noted less if it was
// restored, and has then caught up under an earlier release.
func TestLongLogIsNoOldCopy(t *testing.T) {
	for record, events := range map[uint64]int{4: 1, 5: 0} {
		w := newWorld(t)
		w.node(me, seatedAs(me, 5))
		n := w.node(low, seatedAs(low, 0))
		n.step(election.LogAt{Log: heartbeat.LogPos{Epoch: 1, N: record}})
		w.run(4 * delay)
		if got := countEvents(n, election.EventClone); got != events {
			t.Errorf("with a log up to record %d there are %d events clone, want %d", record, got, events)
		}
	}
}

// An instance sends only a position that is stored, and never less than before.
func TestProgressIsSentOnceStored(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, seatedAs(me, 5))
	at := func(record uint64) heartbeat.LogPos { return heartbeat.LogPos{Epoch: 1, N: record} }
	for _, step := range []struct {
		in   election.Input
		want uint64
	}{
		{election.LogAt{Log: at(9)}, 5},
		{election.ProgressSaved{Progress: election.Progress{Reached: at(9)}}, 9},
		{election.ProgressSaved{Progress: election.Progress{Reached: at(7)}}, 9},
	} {
		n.step(step.in)
		w.run(2 * delay)
		if got := n.last(heartbeat.KindHeartbeat).Progress.Reached; got != at(step.want) {
			t.Errorf("after %T it sends %v, want record %d", step.in, got, step.want)
		}
	}
}

// A clone and its original both report that they have met, and the clone draws a new id.
func TestCloneMeetsOriginal(t *testing.T) {
	w := newWorld(t)
	original := w.node(me, seatedAs(me, 5))
	clone := w.node(me, seatedAs(me, 5), renamedAs(true), anotherInstance)
	clone.addr = address(me + 1)
	var twins []string
	for range 400 {
		w.run(delay / 100)
		twins = append(twins, original.m.View(w.now).Twins...)
	}
	if !slices.Contains(twins, "x") || len(original.m.View(w.now).Twins) > 0 {
		t.Errorf("the original has had the twins %q", slices.Compact(twins))
	}
	if countEvents(original, election.EventClone) != 1 || countEvents(clone, election.EventClone) != 1 {
		t.Errorf("the events are %q and %q", original.eventTypes(), clone.eventTypes())
	}
	if original.disk.ID != "" || clone.disk.ID == "" {
		t.Errorf("the drawn ids are %q and %q", original.disk.ID, clone.disk.ID)
	}
}

func TestFormerNameIsNotMissed(t *testing.T) {
	w := newWorld(t)
	n, old := w.node(me, seatedAs(me, 5), witness), w.node(low, seatedAs(low, 5), witness)
	w.run(3 * delay)
	old.frozen = true
	w.run(2 * down)
	if got := n.m.View(w.now).Missing; !slices.Equal(got, []string{old.cfg.Name}) {
		t.Errorf("after the crash %q is missing", got)
	}
	w.node(low, seatedAs(low, 5), renamedAs(false), anotherInstance)
	w.run(delay)
	if got := n.m.View(w.now).Missing; len(got) > 0 {
		t.Errorf("after the start under a new name %q is missing", got)
	}
}
