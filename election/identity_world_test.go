package election_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

func founding(f election.Founding) option {
	return func(c *election.Config, _ *election.State) { c.Quorum, c.Founding = 2, f }
}

// foundersAt lists one other machine for each address.
func foundersAt(hosts ...byte) (in election.Founders) {
	for _, b := range hosts {
		in.Others = append(in.Others, []netip.Addr{address(b).Addr()})
	}
	return in
}

// Instance 1 may found the cluster only in contact with all listed founders, and with all three votes. The other
// instances, which the cases name by their numbers, may only join.
func TestFounderWaitsForAllFounders(t *testing.T) {
	for name, tt := range map[string]struct {
		founders election.Input
		running  []byte
		founds   bool
	}{
		"all are present":           {foundersAt(2, 3), []byte{2, 3}, true},
		"they are not listed yet":   {election.Wake{}, []byte{2, 3}, false},
		"another machine stands in": {foundersAt(2, 3), []byte{2, 4}, false},
		"a vote is missing":         {foundersAt(2), []byte{2}, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			n := w.node(1, founding(election.FoundWithAll))
			n.step(tt.founders)
			for _, b := range tt.running {
				w.node(b, founding(election.FoundNever))
			}

			w.run(4 * down)
			if v := n.m.View(w.now); v.State.Reigns() != tt.founds || v.Awaits == tt.founds {
				t.Errorf("state = %v, awaits members = %v, want master = %v, awaits = %v",
					v.State, v.Awaits, tt.founds, !tt.founds)
			}
		})
	}
}

// One founder is listed under another address than its packets come from. The cluster is founded only once that peer
// announces the listed address as that of its cache.
func TestFounderBehindNATIsFoundByItsAnnouncedAddress(t *testing.T) {
	const listedHost = 9

	w := newWorld(t)
	n := w.node(me, founding(election.FoundWithAll))
	n.step(foundersAt(low, listedHost))
	w.voter(low, 2)
	behindNAT := w.voter(high, 2)
	w.run(4 * down)
	n.wantState(heartbeat.StateSlave)

	behindNAT.p.Cache = address(listedHost)
	n.runUntil(heartbeat.StateMaster, 2*down)
}

// All three instances may only join a cluster, so none becomes master until an operator forces it.
func TestJoinerFoundsOnlyByForce(t *testing.T) {
	w := mesh(t, 3, founding(election.FoundNever))
	n := w.nodes[0]
	n.step(foundersAt(0x33, 0x36)) // These are the other two instances.
	w.run(4 * down)
	if got := w.promotions(); got != 0 {
		t.Fatalf("%d instances have become master, want none", got)
	}

	n.step(election.Promote{Force: true})
	n.runUntil(heartbeat.StateMaster, down)
}

const restoredEpoch = 10_000_000

// These are the voters of the cluster from before the restore.
const oldX, oldY, oldZ = 0x31, 0x32, 0x33

func oldVoters() announce.Voters {
	v := announce.Voters{Epoch: 1, N: 1 << 16, Quorum: 2}
	for _, b := range []byte{oldX, oldY, oldZ} {
		node := config(b).Node
		v.Add(announce.Seat{Node: [4]byte(node[:4]), Mark: uint16(b), Votes: 1})
	}
	return v
}

// listless makes a peer with a quorum that has no agreed list of voters.
func (w *world) listless(b byte) *fake {
	f := w.fake(b)
	f.p.Quorum, f.p.Traits, f.p.Mark, f.p.Wish = 2, announce.TraitVoters, uint16(b), 1
	return f
}

// oldMachine makes a peer that has the list of the cluster from before the restore.
func (w *world) oldMachine(b byte) *fake {
	f := w.listless(b)
	f.p.Voters = oldVoters()
	return f
}

func (n *node) ignores(f *fake) bool {
	return slices.ContainsFunc(n.m.View(n.w.now).Strangers, func(s election.Stranger) bool {
		return s.Addr == f.addr && s.Ignored
	})
}

// This instance was restored from a backup, and x is a machine from before the restore. A heartbeat of x is ignored
// only while the old machines have no master, and are too few to elect one. A hidden peer is one that only x hears.
func TestRestoredInstanceIgnoresOldMachine(t *testing.T) {
	const beat = heartbeat.KindHeartbeat
	hearsY := func(x *fake, seq uint32) { x.too = []heartbeat.Heard{{Instance: id(oldY).Prefix(), Seq: seq}} }
	follows := func(x, master *fake) {
		master.send(beat)
		x.p.Master = heartbeat.Sighting{Instance: master.id(), Epoch: 1, Seq: 1}
	}

	for name, tt := range map[string]struct {
		change  func(w *world, n *node, x *fake)
		ignored bool
	}{
		"it is alone":          {func(*world, *node, *fake) {}, true},
		"it is master":         {func(_ *world, _ *node, x *fake) { x.masterOfEpoch(1) }, false},
		"its work is stopping": {func(_ *world, _ *node, x *fake) { x.p.State = heartbeat.StateStopping }, false},
		"it claims, and names its former master": {func(_ *world, _ *node, x *fake) {
			x.claimEpoch(2).p.Master.Instance = id(oldY)
		}, true},
		"it is forced": {func(_ *world, _ *node, x *fake) {
			x.claimEpoch(2).p.Flags |= heartbeat.FlagForced
		}, false},
		"it follows a restored master": {func(w *world, _ *node, x *fake) { follows(x, w.listless(high)) }, true},
		"it follows a master with a list": {func(w *world, _ *node, x *fake) {
			master := w.oldMachine(high)
			master.p.Voters.Epoch = restoredEpoch
			follows(x, master)
		}, false},
		"a second voter runs": {func(w *world, _ *node, _ *fake) { w.oldMachine(oldY).send(beat) }, false},
		"a reinstalled voter runs": {func(w *world, _ *node, _ *fake) {
			w.oldMachine(oldY).send(beat, func(p *heartbeat.Packet) { p.Mark = 7 })
		}, true},
		"two reinstalled voters run": {func(w *world, _ *node, x *fake) {
			x.p.Mark = 7
			w.oldMachine(oldY).send(beat, func(p *heartbeat.Packet) { p.Mark = 7 })
		}, false},
		"a packet from before its term arrives late": {func(_ *world, _ *node, x *fake) {
			x.send(beat, func(p *heartbeat.Packet) { p.State, p.Seq = heartbeat.StateStopping, 9 })
		}, false},
		"it goes on receiving from a hidden peer": {func(w *world, _ *node, x *fake) {
			hearsY(x, 1)
			x.send(beat)
			w.run(2 * delay)
			hearsY(x, 3)
		}, false},
		"the hidden peer has stopped": {func(w *world, _ *node, x *fake) {
			hearsY(x, 1)
			x.send(beat)
			w.run(2 * delay)
		}, true},
		"the hidden peer has just started": {func(w *world, _ *node, x *fake) {
			hearsY(x, 1)
			x.send(beat)
			w.run(delay)
			hearsY(x, 2)
		}, true},
		"its list has this instance": {func(w *world, n *node, x *fake) {
			member := n.m.View(w.now).Member
			x.p.Voters.Seats[2] = announce.Seat{Node: member.Node, Mark: member.Mark, Votes: 1}
		}, false},
		"this instance is forced": {func(_ *world, n *node, _ *fake) { n.step(election.Promote{Force: true}) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			n := w.node(me, quorum(2), saved(election.State{MaxEpoch: restoredEpoch, Reigned: restoredEpoch}))
			n.step(election.LogAt{Log: pos(restoredEpoch, 5)})
			x := w.oldMachine(oldX)

			tt.change(w, n, x)
			x.send(beat)
			if got := n.ignores(x); got != tt.ignored {
				t.Errorf("the old machine is ignored = %v, want %v", got, tt.ignored)
			}
		})
	}
}

// An empty instance learns of the restore from the log of a live peer that has no list of voters. It then ignores a
// machine from before the restore.
func TestEmptyInstanceLearnsOfRestore(t *testing.T) {
	for name, tt := range map[string]struct {
		change  func(w *world, restored *fake)
		ignored bool
	}{
		"the peer is restored": {func(*world, *fake) {}, true},
		"it has left":          {func(_ *world, restored *fake) { restored.send(heartbeat.KindLeave) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			n, restored, old := w.node(me, quorum(2)), w.listless(high), w.oldMachine(oldX)
			restored.p.Log = pos(restoredEpoch, 5)
			restored.send(heartbeat.KindHeartbeat)

			tt.change(w, restored)
			old.send(heartbeat.KindHeartbeat)
			if got := n.ignores(old); got != tt.ignored {
				t.Errorf("the old machine is ignored = %v, want %v", got, tt.ignored)
			}
		})
	}
}

// An instance that has the old list gives it up for a restored cluster only if it has never voted, and has no record.
func TestOnlyEmptyInstanceDiscardsOldList(t *testing.T) {
	for name, tt := range map[string]struct {
		served bool
		log    heartbeat.LogPos
		keeps  bool
	}{
		"it is empty":         {},
		"it has been a voter": {served: true, keeps: true},
		"it has records":      {log: pos(1, 5), keeps: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			n := w.node(me, quorum(2), saved(election.State{Reigned: 1, Voters: oldVoters(), Served: tt.served}))
			n.step(election.LogAt{Log: tt.log})

			restored := w.listless(high)
			restored.p.Log, restored.p.MaxEpoch = pos(restoredEpoch, 5), restoredEpoch
			restored.send(heartbeat.KindHeartbeat)
			w.oldMachine(oldX).send(heartbeat.KindHeartbeat)

			if got := n.m.View(w.now).Agreed; got != tt.keeps {
				t.Errorf("it keeps the old list = %v, want %v", got, tt.keeps)
			}
		})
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

// A peer remembers that the voter low has reached record 5. If that voter starts from a directory that has reached only
// record 4, it chooses a new mark, or a new id if it is a renamed container. A peer with a new generation has discarded
// what it remembered.
func TestOutdatedCopyOfAStateDirectoryGetsANewMarkOrID(t *testing.T) {
	newGeneration := func(c *election.Config, _ *election.State) { c.Generation = 1 }
	for name, tt := range map[string]struct {
		peer, copy     []option
		newMark, newID bool
	}{
		"the original":          {copy: []option{seatedAs(low, 5)}},
		"a snapshot":            {copy: []option{seatedAs(low, 4)}, newMark: true},
		"another generation":    {copy: []option{seatedAs(low, 4), newGeneration}, peer: []option{newGeneration}},
		"a container made anew": {copy: []option{seatedAs(low, 5), renamedAs(true)}},
		"a cloned container":    {copy: []option{seatedAs(low, 4), renamedAs(true)}, newID: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.node(me, append([]option{seatedAs(me, 5)}, tt.peer...)...)
			n := w.node(low, tt.copy...)
			w.run(4 * delay) // the embargo lasts longer, so nobody has voted yet

			first, last := n.sent[0], n.lastSent(heartbeat.KindHeartbeat)
			if (first.Mark != last.Mark) != tt.newMark || (first.Node != last.Node) != tt.newID {
				t.Errorf("id %x and mark %d became %x and %d, want a new id = %v, a new mark = %v",
					first.Node, first.Mark, last.Node, last.Mark, tt.newID, tt.newMark)
			}
			if got := countEvents(n, election.EventClone); (got == 1) != (tt.newMark || tt.newID) {
				t.Errorf("%d clone events, want one exactly if the id or the mark is new", got)
			}
			if stale := w.nodes[0].lastSent(heartbeat.KindHeartbeat).Progress.Stale; stale != [2][4]byte{} {
				t.Errorf("the peer still names %x as stale, want nobody", stale)
			}
		})
	}
}

// A peer remembers that the voter low has reached record 5, but that voter's stored progress is 0. It is reported as an
// old copy only if its log is behind too. The log may have grown under an earlier release, which stores no progress.
func TestLongLogIsNoOldCopy(t *testing.T) {
	for record, want := range map[uint64]int{4: 1, 5: 0} {
		t.Run(fmt.Sprint("record=", record), func(t *testing.T) {
			w := newWorld(t)
			w.node(me, seatedAs(me, 5))
			n := w.node(low, seatedAs(low, 0))
			n.step(election.LogAt{Log: heartbeat.LogPos{Epoch: 1, N: record}})

			w.run(4 * delay)
			if got := countEvents(n, election.EventClone); got != want {
				t.Errorf("with a log up to record %d there are %d events clone, want %d", record, got, want)
			}
		})
	}
}

// The stored progress is record 5. Heartbeats carry a later position only once that is stored, and never go back.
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
		if got := n.lastSent(heartbeat.KindHeartbeat).Progress.Reached; got != at(step.want) {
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

	// The clone shares the id only briefly, so the view is sampled often. The clone's name is x.
	var twins []string
	for range 400 {
		w.run(delay / 100)
		twins = append(twins, original.m.View(w.now).Twins...)
	}

	if !slices.Contains(twins, "x") || len(original.m.View(w.now).Twins) > 0 {
		t.Errorf("the original has had the twins %q, want x for a while and none at the end", slices.Compact(twins))
	}
	if countEvents(original, election.EventClone) != 1 || countEvents(clone, election.EventClone) != 1 {
		t.Errorf("the events are %q and %q, want one clone event each", original.eventTypes(), clone.eventTypes())
	}
	if original.disk.ID != "" || clone.disk.ID == "" {
		t.Errorf("the drawn ids are %q and %q, want one only for the clone", original.disk.ID, clone.disk.ID)
	}
}

// A peer crashes, and its state directory starts again under a new name. The old name is then no longer missing.
func TestFormerNameIsNotMissed(t *testing.T) {
	const inContainer = false

	w := newWorld(t)
	n, old := w.node(me, seatedAs(me, 5), witness), w.node(low, seatedAs(low, 5), witness)
	w.run(3 * delay)

	old.frozen = true
	w.run(2 * down)
	if got := n.m.View(w.now).Missing; !slices.Equal(got, []string{old.cfg.Name}) {
		t.Errorf("after the crash %q is missing, want %q", got, old.cfg.Name)
	}

	w.node(low, seatedAs(low, 5), renamedAs(inContainer), anotherInstance)
	w.run(delay)
	if got := n.m.View(w.now).Missing; len(got) > 0 {
		t.Errorf("after the start under a new name %q is missing, want nobody", got)
	}
}
