package election_test

import (
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// The master has three peers: one that cannot become master, one with the position 1, and one that has left. Its view
// describes the first two, until they have long been silent.
func TestViewOfMaster(t *testing.T) {
	w, n, noCandidate, preferred := masterWithSlaves(t)
	preferred.p.Position = 1
	preferred.send(heartbeat.KindHeartbeat)
	noCandidate.p.Flags = 0
	noCandidate.send(heartbeat.KindHeartbeat)
	gone := w.fake(high + 1)
	gone.send(heartbeat.KindHeartbeat)
	gone.send(heartbeat.KindLeave)

	v := n.m.View(w.now)
	if v.State != master || v.Epoch != 1 || v.Position != 0 || v.GuardLeft <= 0 || !v.Follow.Instance.IsZero() ||
		v.Forced {
		t.Errorf("view = %+v, want an elected master of the epoch 1 with an open guard", v)
	}
	if len(v.Peers) != 2 {
		t.Fatalf("%d peers, want 2: who left is not one", len(v.Peers))
	}

	for _, p := range v.Peers {
		if !p.Confirmed || p.Votes != 1 || p.Age != 0 || p.Addr != address(p.ID[0]) {
			t.Errorf("peer = %+v, want it confirmed and just heard, with one vote and its address", p)
		}

		switch p.ID {
		case noCandidate.id():
			if p.Eligible || p.Position != 0 {
				t.Errorf("a witness: %+v, want it ineligible and without a place", p)
			}
		case preferred.id():
			if !p.Eligible || p.Position != 1 || p.Set != 1 || p.Name != preferred.p.Name {
				t.Errorf("the next: %+v, want it eligible and in the first place", p)
			}
		}
	}

	v.Peers[0].Name = "x" // shares nothing
	if n.m.View(w.now).Peers[0].Name == "x" {
		t.Error("the view shares memory with the machine")
	}

	w.run(3 * down)
	noCandidate.live, preferred.live = false, false
	w.run(2*down + delay)
	if got := len(n.m.View(w.now).Peers); got != 0 {
		t.Errorf("%d peers after a long silence, want none", got)
	}
}

// The slave follows a master of the epoch 7, and is second in the order of takeover, behind a peer with a lower id.
func TestViewOfSlave(t *testing.T) {
	w, n, itsMaster := slaveWithMaster(t, quorum(2))
	otherSlave := w.fake(low)
	otherSlave.p.Quorum = 2
	otherSlave.send(heartbeat.KindHeartbeat)
	itsMaster.send(heartbeat.KindHeartbeat)
	w.run(delay / 4)

	v := n.m.View(w.now)
	if v.State != slave || v.Epoch != 0 || v.Position != 2 || v.GuardLeft != 0 || v.FollowAge != delay/4 ||
		v.Follow != (heartbeat.Sighting{Instance: itsMaster.id(), Epoch: 7, Seq: itsMaster.p.Seq}) {
		t.Errorf("view = %+v, want the second slave, with its master's last heartbeat", v)
	}
	if v.FollowLease != itsMaster.p.Lease() {
		t.Errorf("the master's lease is %v, want %v", v.FollowLease, itsMaster.p.Lease())
	}

	// A drained slave has no place in the order of takeover.
	n.step(election.Drain{})
	if v := n.m.View(w.now); !v.Drained || v.Position != 0 {
		t.Errorf("drained: %+v", v)
	}

	// After a resume the peers count as unaware of it, until each has acknowledged a new packet.
	w.run(delay / 8)
	n.step(election.Resume{})
	if v := n.m.View(w.now); v.Drained || v.Position != 2 || !v.Unaware {
		t.Errorf("resumed: %+v", v)
	}

	for _, f := range []*fake{otherSlave, itsMaster} {
		if v := n.m.View(w.now); !v.Unaware {
			t.Errorf("before all have answered: %+v", v)
		}
		f.send(heartbeat.KindHeartbeat)
	}
	if v := n.m.View(w.now); v.Unaware {
		t.Errorf("after all have answered: %+v", v)
	}

	restarted := w.node(high+5, quorum(2))
	if v := restarted.m.View(w.now); !v.Embargo || v.State != listening {
		t.Errorf("a restarted voter: %+v", v)
	}
}

// Only a master can hand over, only to an eligible peer in contact, and only once at a time.
func TestCanHandOver(t *testing.T) {
	var anyPeer heartbeat.InstanceID
	w, n, unhealthy, healthy := masterWithSlaves(t)
	unhealthy.p.Flags |= heartbeat.FlagUnhealthy
	unhealthy.send(heartbeat.KindHeartbeat)
	stranger := w.fake(high + 1)
	stranger.deaf = true
	stranger.send(heartbeat.KindHeartbeat)

	for _, c := range []struct {
		name string
		to   heartbeat.InstanceID
		want error
	}{
		{"anyone", anyPeer, nil},
		{"a peer", healthy.id(), nil},
		{"one that may not", unhealthy.id(), election.ErrNotEligible},
		{"one that hears nobody", stranger.id(), election.ErrNoPeer},
		{"one unknown", id(1), election.ErrNoPeer},
		{"itself", n.cfg.Self, election.ErrNoPeer},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := n.m.CanHandOver(w.now, c.to); got != c.want {
				t.Errorf("to %s: %v, want %v", c.name, got, c.want)
			}
		})
	}

	n.step(election.Handover{To: healthy.id()})
	if got := n.m.CanHandOver(w.now, anyPeer); got != election.ErrBusy {
		t.Errorf("while one is under way: %v, want ErrBusy", got)
	}

	n.step(election.Handover{To: unhealthy.id()}) // the first goes on
	if n.eventTypes() != "peer.joined handover" {
		t.Errorf("events %q, want one hand-over", n.eventTypes())
	}

	_, follower, _ := slaveWithMaster(t)
	if got := follower.m.CanHandOver(follower.w.now, anyPeer); got != election.ErrNotMaster {
		t.Errorf("of a slave: %v, want ErrNotMaster", got)
	}
}

// A master that only others hear is known by its name, and is not missing.
func TestViewOfMasterHeardByOthers(t *testing.T) {
	w, n, m := slaveWithMaster(t)
	other := w.fake(low)
	for i := range uint64(15 * down / delay) { // for longer than silent peers are remembered
		w.run(delay)
		other.send(heartbeat.KindHeartbeat, sees(m, m.p.Seq+1+i))
	}

	v := n.m.View(w.now)
	known := slices.ContainsFunc(v.Peers, func(p election.PeerView) bool {
		return p.ID == m.id() && p.Name == m.p.Name && p.Age > 2*down
	})
	if v.Follow.Instance != m.id() || !known || len(v.Missing) > 0 {
		t.Errorf("view = %+v, want the master followed, among the peers, and not missing", v)
	}
}

// A peer that vanished without a goodbye is listed until it returns, an operator forgets it, or a day has passed.
func TestViewOfMissing(t *testing.T) {
	for name, c := range map[string]struct {
		ends    func(n, other *node, f *fake) // how the silence began
		returns func(w *world, n, other *node, f *fake)
		missing bool
	}{
		"silent":    {nil, func(w *world, _, _ *node, _ *fake) { w.now += 23 * time.Hour; w.run(delay) }, true},
		"for a day": {nil, func(w *world, _, _ *node, _ *fake) { w.now += 24 * time.Hour; w.run(delay) }, false},
		"proved dead": {func(n, other *node, f *fake) {
			n.step(election.Died{Obituary: f.obituary()})
			other.step(election.Died{Obituary: f.obituary()})
		}, nil, true},
		"said goodbye": {func(_, _ *node, f *fake) { f.send(heartbeat.KindLeave) }, nil, false},
		"returned": {nil, func(w *world, _, _ *node, f *fake) {
			again := w.slave(f.id()[0])
			again.p.Instance[1]++
			w.run(delay)
		}, false},
		"returned with another id": {nil, func(w *world, _, _ *node, f *fake) {
			w.slave(f.id()[0] + 1).p.Name = f.p.Name
			w.run(delay)
		}, false},
		"forgotten": {nil, func(w *world, _, other *node, f *fake) {
			other.step(election.Forget{Name: f.p.Name})
			w.run(delay)
		}, false},
		"dead and forgotten": {func(n, other *node, f *fake) {
			n.step(election.Died{Obituary: f.obituary()})
			other.step(election.Died{Obituary: f.obituary()})
			other.step(election.Forget{Name: f.p.Name})
		}, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			n, other := w.node(me), w.node(high)
			f := w.slave(low)
			f.p.Flags = heartbeat.FlagCandidate // there are no votes
			w.run(2 * down)

			f.live = false
			if c.ends != nil {
				c.ends(n, other, f)
			}
			for _, firstCheck := range []bool{true, false} { // The view is checked before and after c.returns.
				w.run(11 * down)
				if c.returns != nil && !firstCheck {
					c.returns(w, n, other, f)
				}

				want := c.missing || firstCheck && c.returns != nil
				if got := len(n.m.View(w.now).Missing) > 0; got != want {
					t.Errorf("missing = %v, want %v (first check: %v)", got, want, firstCheck)
				}
			}
		})
	}
}

func TestMasterHasNoPlaceInTheOrderOfTakeover(t *testing.T) {
	w, n, m := slaveWithMaster(t)
	m.p.Position = 1
	m.send(heartbeat.KindHeartbeat)

	v := n.m.View(w.now)
	if v.Position != 1 || v.Peers[0].Position != 0 {
		t.Errorf("the slave has the place %d and the master %d, want 1 and 0", v.Position, v.Peers[0].Position)
	}
}

// The third voter has never sent a packet, so its name is unknown.
func TestViewNamesEachVoter(t *testing.T) {
	w := newWorld(t)
	n, peer := w.node(me, seatedAs(me, 5)), w.node(low, seatedAs(low, 5))
	w.run(3 * delay)

	var got []string
	for _, voter := range n.m.View(w.now).Voters {
		got = append(got, voter.Name)
	}
	if want := []string{n.cfg.Name, peer.cfg.Name, ""}; !slices.Equal(got, want) {
		t.Errorf("the voters are %q, want %q", got, want)
	}
}

// A slave refuses to be drained if no other instance is eligible to be master. A master that is shutting down will soon
// be gone, so the slave must not count that master as eligible.
func TestMasterThatShutsDownIsNotEligible(t *testing.T) {
	for name, votesNeeded := range map[string]uint8{"with a quorum": 2, "without one": 0} {
		t.Run(name, func(t *testing.T) {
			w := mesh(t, 3, quorum(votesNeeded))
			w.run(5 * down)
			leaver := w.onlyMaster()
			observer := w.nodes[0]
			if observer == leaver {
				observer = w.nodes[1]
			}
			seesEligibleMaster := func() bool {
				return slices.ContainsFunc(observer.m.View(w.now).Peers, func(p election.PeerView) bool {
					return p.ID == leaver.cfg.Self && p.Eligible
				})
			}
			if !seesEligibleMaster() {
				t.Fatal("the working master is not eligible, want it to be")
			}

			leaver.holdWork = true
			leaver.step(election.Stop{})
			w.run(delay)
			leaver.wantState(draining)
			if seesEligibleMaster() {
				t.Error("the master that shuts down is eligible, want it not to be")
			}
		})
	}
}

func TestMasterAnnouncesAtOnceThatItsWorkHasStarted(t *testing.T) {
	_, n, _, _ := masterWithSlaves(t)
	n.step(election.Readiness{Unready: announce.ReasonStarting})
	n.clear()

	n.step(election.Readiness{})
	if got := n.lastSent(heartbeat.KindHeartbeat).Reasons; got != 0 {
		t.Errorf("the heartbeat has the reasons %b, want none", got)
	}
}
