package election_test

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

const restoredEpoch = 10_000_000

// These are the voters of the cluster from before the restore.
const oldX, oldY, oldZ = 0x31, 0x32, 0x33

func oldVoters() heartbeat.Voters {
	v := heartbeat.Voters{Epoch: 1, N: 1 << 16, Quorum: 2}
	for _, b := range []byte{oldX, oldY, oldZ} {
		node := config(b).Node
		v.Add(heartbeat.Seat{Node: [4]byte(node[:4]), Mark: uint16(b), Votes: 1})
	}
	return v
}

// listless makes a peer with a quorum that has no agreed list of voters.
func (w *world) listless(b byte) *fake {
	f := w.fake(b)
	f.p.Quorum, f.p.Traits, f.p.Mark, f.p.Wish = 2, heartbeat.TraitVoters, uint16(b), 1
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

// TestRestoredInstanceIgnoresOldMachine changes one thing at a time before the old machine x sends a heartbeat.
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
		"it is master":         {func(_ *world, _ *node, x *fake) { x.reigns(1) }, false},
		"its work is stopping": {func(_ *world, _ *node, x *fake) { x.p.State = heartbeat.StateStopping }, false},
		"it claims, and names its former master": {func(_ *world, _ *node, x *fake) {
			x.claims(2).p.Master.Instance = id(oldY)
		}, true},
		"it is forced": {func(_ *world, _ *node, x *fake) {
			x.claims(2).p.Flags |= heartbeat.FlagForced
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
			x.p.Voters.Seats[2] = heartbeat.Seat{Node: member.Node, Mark: member.Mark, Votes: 1}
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

// An empty instance learns of the restore from the log of a live peer that has no list of voters.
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
			n, restored, x := w.node(me, quorum(2)), w.listless(high), w.oldMachine(oldX)
			restored.p.Log = pos(restoredEpoch, 5)
			restored.send(heartbeat.KindHeartbeat)

			tt.change(w, restored)
			x.send(heartbeat.KindHeartbeat)
			if got := n.ignores(x); got != tt.ignored {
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
