package election_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// One of three voters starts with a state that it cannot trust (Unsure). It may have promised its vote before, so it
// chooses a new mark, and its vote counts only once a master has listed that mark.
func TestInstanceThatLostItsStateVotesOnlyAfterItIsListedAgain(t *testing.T) {
	w := newWorld(t)
	list := announce.Voters{Epoch: 1, Quorum: 2}
	a, b := w.voter(low, 2), w.voter(high, 2)
	for _, node := range []heartbeat.NodeID{config(me).Node, a.p.Node, b.p.Node} {
		list.Add(announce.Seat{Node: [4]byte(node[:4]), Mark: 1, Votes: 1})
	}
	for _, f := range []*fake{a, b} {
		f.p.Traits, f.p.Mark, f.p.Wish, f.p.Voters = announce.TraitSections|announce.TraitVoters, 1, 1, list
	}

	// Its own vote and that of a do not elect it.
	n := w.node(me, quorum(2), saved(election.State{Unsure: true, Mark: 1, Reigned: 1}))
	b.live, b.grants = false, false
	w.run(3 * down)
	if n.disk.Mark == 1 || !n.m.View(w.now).Unsure || n.m.View(w.now).State == master {
		t.Errorf("mark %d, %+v: want a new mark, and no master by two votes of which one is in doubt",
			n.disk.Mark, n.m.View(w.now))
	}

	// The votes of a and b do. As master, it then lists itself again.
	b.live, b.grants = true, true
	n.runUntil(master, 3*down)
	for range 5 {
		a.p.Voters, b.p.Voters = n.disk.Voters, n.disk.Voters // they store what it changes
		w.run(delay)
	}
	if n.m.View(w.now).Unsure {
		t.Errorf("the master is still no voter: %+v", n.disk.Voters)
	}
}

// The claimer has version 1 of the list of voters, and gets a vote from x, which has version 3. It then learns version
// 2 from a, which lists x. The vote still must not count. A majority of the earlier list could elect a second master
// beside one of the later list.
func TestVoteOfAPeerWithALaterListDoesNotCount(t *testing.T) {
	w := newWorld(t)
	a, x := w.voter(low, 2), w.voter(high, 2)
	voters := func(epoch uint64, nodes ...heartbeat.NodeID) announce.Voters {
		list := announce.Voters{Epoch: epoch, Quorum: 2}
		for _, node := range nodes {
			list.Add(announce.Seat{Node: [4]byte(node[:4]), Mark: 1, Votes: 1})
		}
		return list
	}

	self, gone, other := config(me).Node, heartbeat.NodeID{98}, heartbeat.NodeID{99}
	for _, f := range []*fake{a, x} {
		f.p.Traits, f.p.Mark, f.p.Wish = announce.TraitSections|announce.TraitVoters, 1, 1
	}
	a.grants, a.p.Voters, x.p.Voters = false, voters(1, self, a.p.Node, gone), voters(3, a.p.Node, x.p.Node, other)

	n := w.node(me, quorum(2), saved(election.State{Mark: 1, Reigned: 1, Voters: a.p.Voters}))
	n.runUntil(claiming, 9*down)
	w.run(3 * flight) // x has voted, and is not listed
	x.live, x.grants = false, false

	a.p.Voters = voters(2, self, a.p.Node, x.p.Node) // now it is
	a.send(heartbeat.KindHeartbeat)
	if n.disk.Voters != a.p.Voters {
		t.Fatalf("the claimer did not take the list of its voter: %+v", n.disk.Voters)
	}

	for range 20 {
		w.run(delay / 10)
		if n.state().Reigns() {
			t.Fatal("elected by a list that its own voter knows to be over")
		}
	}
}

// After a start, an instance votes for no new master while its last vote may be valid (the embargo). State.Promise
// stores the lifetime of that vote.
func TestEmbargoLastsAsLongAsTheLatestStoredVote(t *testing.T) {
	// A new vote overwrites the longer lifetime of an earlier one.
	w, n, m := slaveWithMaster(t, quorum(2), saved(election.State{Promise: 10 * down}))
	w.run(11 * down)
	m.send(heartbeat.KindHeartbeat)
	if n.disk.Promise != down {
		t.Errorf("stored a promise of %v, want %v", n.disk.Promise, down)
	}

	for _, c := range []struct{ promised, want time.Duration }{
		{0, down},
		{10 * down, 10 * down},
		{down / 5, down / 5},
	} {
		t.Run(fmt.Sprintf("promised=%v", c.promised), func(t *testing.T) {
			w := newWorld(t)
			n := w.node(me, quorum(2), saved(election.State{Promise: c.promised}))
			start := w.now
			for n.m.View(w.now).Embargo {
				w.run(delay / 100)
			}
			if took := w.now - start; took < c.want || took > c.want*11/10 {
				t.Errorf("promised for %v: the embargo lasts %v, want %v", c.promised, took, c.want)
			}
		})
	}
}

// During its embargo a voter grants no claim, but votes for a master, which checks whether the vote counts.
func TestEmbargoedVoterRenews(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*fake)
		want   bool
	}{
		"a reign": {func(peer *fake) { peer.masterOfEpoch(7) }, true},
		"a claim": {func(peer *fake) { peer.claimEpoch(7) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			n := w.node(me, quorum(2))
			peer := w.fake(low)
			peer.p.Quorum = 2
			c.change(peer)
			w.run(flight)

			peer.send(heartbeat.KindHeartbeat)
			if got := strings.Contains(n.kinds(), "grant"); got != c.want {
				t.Errorf("granted %v, want %v", got, c.want)
			}
		})
	}
}

// The master of the epoch 7 requests votes for the epoch 9. A slow disk of the voter must not cost it its lease.
func TestVoterGrantsTheOldEpochUntilTheRaisedOneIsStored(t *testing.T) {
	w, n, itsMaster := slaveWithMaster(t, quorum(2))
	w.run(down / 5)
	itsMaster.send(heartbeat.KindHeartbeat)

	n.holdSave = true
	n.clear()
	itsMaster.send(heartbeat.KindHeartbeat, func(p *heartbeat.Packet) { p.Asks = 9 })
	grant := n.lastSent(heartbeat.KindGrant)
	if grant.Promise.Instance != itsMaster.id() || grant.Promise.Epoch != 7 || grant.Promise.Seq != itsMaster.p.Seq {
		t.Errorf("told %+v before epoch 9 is stored, want a vote for epoch 7", grant.Promise)
	}

	n.clear()
	n.step(election.Saved{Seq: n.saveSeq})
	if grant := n.lastSent(heartbeat.KindGrant); grant.Promise.Epoch != 9 {
		t.Errorf("told %+v, want epoch 9", grant.Promise)
	}
}

// A master changes the list of voters only once a majority has stored the present list and votes for it. A voter that
// has stored the list but sends no vote does not count, because its vote may be with a claimer.
func TestStepWaitsForVotersOfTheMaster(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, quorum(2))
	voter := func(id byte) *fake {
		f := w.voter(id, 2)
		f.p.Traits, f.p.Wish, f.p.Mark = announce.TraitVoters, 1, uint16(id)
		return f
	}
	voter(high) // keeps the lease, and never stores the list
	leaving := voter(high + 1)
	leaving.grants = false
	n.runUntil(master, 4*down)
	w.run(down)

	// The voter stores the list and offers its seat, and a spare appears.
	first := n.disk.Voters
	leaving.p.Voters, leaving.p.Wish = first, 0
	voter(high + 2)
	w.run(2 * down)
	if first.Total() != 3 || n.disk.Voters != first {
		t.Fatalf("the voters were %v, and are %v, want the same three", first, n.disk.Voters)
	}

	leaving.grants = true
	w.run(down)
	if n.disk.Voters == first {
		t.Error("the voters do not change, although a majority has stored them and votes for the master")
	}
}

// A voter that returns is not ready until it has its seat back, unless the master's release will never give it back.
func TestReturningVoterIsJoiningUntilItHasItsSeatBack(t *testing.T) {
	for _, lends := range []bool{true, false} {
		t.Run(fmt.Sprint("lends=", lends), func(t *testing.T) {
			w := newWorld(t)
			n := w.node(me, quorum(2), saved(election.State{Mark: 1, Served: true, Since: announce.Version{Epoch: 1}}))
			list := announce.Voters{Epoch: 5, Quorum: 2}
			voters := []*fake{w.voter(high, 2).masterOfEpoch(5), w.voter(high+1, 2), w.voter(high+2, 2)}
			for _, f := range voters {
				list.Add(announce.Seat{Node: [4]byte(f.p.Node[:4]), Mark: 1, Votes: 1})
			}

			// Three other instances have the seats. The first is the master, which sends a seniority only if its
			// release lends seats and gives them back.
			for i, f := range voters {
				f.p.Traits, f.p.Wish, f.p.Mark, f.p.Voters = announce.TraitVoters|announce.TraitSections, 1, 1, list
				f.p.Seniority = announce.Seniority{Sent: lends || i > 0, Served: true, Since: list.Version()}
			}
			w.run(2 * delay)
			if !n.m.View(w.now).Joining {
				t.Errorf("joining during the embargo = false, want true")
			}

			w.run(2 * down)
			if n.m.View(w.now).Joining != lends {
				t.Errorf("joining after the embargo = %v, want %v", !lends, lends)
			}
		})
	}
}

// A new voter does not count while it is listed beside the voter that it replaces, because the quorum is raised then.
func TestJoiningLastsUntilTheLastStep(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, quorum(2), saved(election.State{Mark: 1}))
	voters := []*fake{w.voter(high, 2).masterOfEpoch(5), w.voter(high+1, 2)}
	own, dead := [4]byte(n.cfg.Node[:4]), [4]byte{9}

	// publish lets the two peers send a list that has them and the given others.
	publish := func(number uint32, q uint8, others ...[4]byte) {
		list := announce.Voters{Epoch: 5, N: number, Quorum: q}
		for _, node := range append(others, [4]byte(voters[0].p.Node[:4]), [4]byte(voters[1].p.Node[:4])) {
			list.Add(announce.Seat{Node: node, Mark: 1, Votes: 1})
		}
		for _, f := range voters {
			f.p.Traits, f.p.Wish, f.p.Mark, f.p.Voters = announce.TraitVoters|announce.TraitSections, 1, 1, list
			f.p.Seniority = announce.Seniority{Sent: true, Served: true, Since: announce.Version{Epoch: 1}}
		}
		w.run(2 * down)
	}

	// The master adds this instance, with a quorum of 3.
	publish(1, 2, dead)
	publish(2, 3, dead, own)
	if !n.m.View(w.now).Joining {
		t.Error("it counts as one of four voters, of which three are needed")
	}

	// The master removes the dead voter, and the quorum is 2 again.
	publish(3, 2, own)
	if n.m.View(w.now).Joining {
		t.Error("it does not count after the last step")
	}
}

// removalOf returns the input that removes n from the cluster for good.
func removalOf(n *node) election.Members {
	v := n.m.View(n.w.now)
	return election.Members{Removals: []election.Removal{{Member: v.Member, Final: true, List: v.List}}}
}

func TestRemovedMasterHandsOverAndLosesItsSeat(t *testing.T) {
	w, removed, successor, _ := threeMembers(t)

	for _, n := range w.nodes {
		n.step(removalOf(removed))
	}
	successor.runUntil(heartbeat.StateMaster, down)
	removed.runUntil(heartbeat.StateFault, 4*down)

	if v := removed.m.View(w.now); !v.Removed || !strings.Contains(v.Fault, "removed") {
		t.Errorf("Removed is %v, and the fault is %q, want both to show the removal", v.Removed, v.Fault)
	}
	if voters := successor.m.View(w.now).Voters; len(voters) != 2 {
		t.Errorf("the voters are %+v, want the other two", voters)
	}
}

// The master has not learned of the removal, so it keeps the member on the list of voters. With the third voter down,
// that member's vote keeps the master's lease.
func TestRemovedMemberVotesWhileItIsListed(t *testing.T) {
	w, itsMaster, removed, third := threeMembers(t)
	removed.step(removalOf(removed))

	third.frozen = true
	w.run(3 * down)
	itsMaster.wantState(heartbeat.StateMaster)
	removed.wantState(heartbeat.StateSlave)
	if why := removed.m.View(w.now).Pause; !strings.Contains(why, "removed") {
		t.Errorf("the reason why it may not become master is %q", why)
	}
}

// The master fails. The only candidate has not learned of its own removal, so it claims. The remaining voter elects it
// unless it knows of the removal.
func TestRemovedMemberGetsNoVote(t *testing.T) {
	for _, removed := range []bool{false, true} {
		t.Run(fmt.Sprint("removed=", removed), func(t *testing.T) {
			w, oldMaster, candidate, voter := threeMembers(t)
			voter.step(election.Drain{})
			if removed {
				voter.step(removalOf(candidate))
			}

			oldMaster.frozen = true
			w.run(4 * down)
			if candidate.state().Reigns() == removed {
				t.Errorf("state = %v, want master = %v", candidate.state(), !removed)
			}
		})
	}
}

func TestSilentMemberThatIsDeclaredGoneIsNotMissed(t *testing.T) {
	w, observer, _, crashed := threeMembers(t)
	declaredGone := removalOf(crashed)
	declaredGone.Removals[0].Final = false

	crashed.frozen = true
	w.run(2 * down)
	if missing := observer.m.View(w.now).Missing; len(missing) != 1 {
		t.Fatalf("after the crash %q is missing, want one member", missing)
	}

	observer.step(declaredGone)
	if missing := observer.m.View(w.now).Missing; len(missing) > 0 {
		t.Errorf("after the removal %q is missing, want nobody", missing)
	}
}

func without(r rule.Set) option {
	return func(c *election.Config, _ *election.State) { c.Off = r }
}

// A claim of the epoch 1 needs one more vote. Each case spoils that vote in one way.
func TestFlawedVoteDoesNotWinAClaim(t *testing.T) {
	for name, spoil := range map[string]func(n *node, p *heartbeat.Packet){
		"another epoch":    func(n *node, p *heartbeat.Packet) { p.Promise.Epoch = 2 },
		"an old packet":    func(n *node, p *heartbeat.Packet) { p.Promise.Seq = 1 },
		"a future packet":  func(n *node, p *heartbeat.Packet) { p.Promise.Seq = n.seq + 1 },
		"somebody else":    func(n *node, p *heartbeat.Packet) { p.Promise.Instance = id(1) },
		"no votes":         func(n *node, p *heartbeat.Packet) { p.Votes = 0 },
		"not a voter":      func(n *node, p *heartbeat.Packet) { p.Node = heartbeat.NodeID{99} },
		"the node's clone": func(n *node, p *heartbeat.Packet) { p.Node = n.cfg.Node },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			voter := w.slave(high)
			voter.p.Quorum, voter.p.Votes = 2, 1
			n := w.node(me, quorum(2), func(c *election.Config, _ *election.State) {
				c.Voters = []heartbeat.NodeID{c.Node, voter.p.Node}
			})
			n.runUntil(claiming, 3*down)
			w.run(flight)
			voter.live = false

			validVote := func(p *heartbeat.Packet) {
				p.Promise = heartbeat.Sighting{Instance: n.cfg.Self, Epoch: 1, Seq: n.seq}
			}
			for range 2 {
				voter.send(heartbeat.KindGrant, validVote, func(p *heartbeat.Packet) { spoil(n, p) })
				w.run(delay * 3 / 4)
			}
			if n.state().Reigns() {
				t.Fatal("the flawed vote has won the claim")
			}

			// As a control, the same vote without the flaw wins. Two cases are exempt from this check.
			voter.send(heartbeat.KindGrant, validVote)
			w.run(delay * 3 / 4)
			if !n.state().Reigns() && name != "another epoch" && name != "the node's clone" {
				t.Errorf("state %v: the good vote was not counted", n.state())
			}
		})
	}
}

// For the claimer's delay × retries, the voter neither votes for another instance nor claims. That is 9 s here, while
// the voter's own timeout is 5 s.
func TestVoteIsBoundForTheTimeoutOfTheClaimer(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, quorum(2))
	claimer, rival := w.fake(low), w.fake(high)
	claimer.p.Quorum, rival.p.Quorum, claimer.p.Retries = 2, 2, 9

	// The claimer appears just before the voter's own timeout, so the voter leaves the first claim to it.
	w.run(down - delay/10)
	claimer.send(heartbeat.KindHeartbeat)
	w.run(delay/10 + 20*time.Millisecond)

	n.clear()
	claimer.claimEpoch(5).send(heartbeat.KindClaim)
	if n.kinds() != "grant" {
		t.Fatalf("sent %q, want a grant", n.kinds())
	}

	// After 8.5 s the voter's own timeout is long over, but its promise holds for another half second.
	w.run(8*delay + delay/2)
	n.wantState(slave)

	n.clear()
	rival.claimEpoch(9).send(heartbeat.KindClaim)
	if n.kinds() != "refusal" {
		t.Errorf("sent %q, want a refusal: the promise holds for 9s", n.kinds())
	}

	rival.stepDown().send(heartbeat.KindWithdraw)
	if took := n.runUntil(claiming, down); took < delay/2 || took > delay {
		t.Errorf("claims %v later, want when the 9s are over", took)
	}
}

// This slave has voted for its master m of the epoch 7. A rival gets the vote only after news that this term is over.
// rule.Object is off, so that only the earlier vote can be in the way.
func TestVoteIsFreedWhenItsTermOrClaimHasEnded(t *testing.T) {
	for name, c := range map[string]struct {
		say  func(m, rival *fake)
		free bool
	}{
		"stopping": {func(m, _ *fake) {
			m.p.State, m.p.Epoch, m.p.Asks = stopping, 0, 0
			m.send(heartbeat.KindHeartbeat)
		}, false},
		"slave":              {func(m, _ *fake) { m.stepDown().send(heartbeat.KindHeartbeat) }, true},
		"an old resignation": {func(m, rival *fake) { rival.send(heartbeat.KindHeartbeat, resignsAt(m, 6)) }, false},
		"a resignation":      {func(m, rival *fake) { rival.send(heartbeat.KindHeartbeat, resignsAt(m, 7)) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			w, n, m := slaveWithMaster(t, quorum(2), without(rule.Object))
			rival := w.fake(low)
			rival.p.Quorum = 2
			rival.send(heartbeat.KindHeartbeat)

			c.say(m, rival)
			n.clear()
			rival.claimEpoch(9).send(heartbeat.KindClaim)
			if got := countKind(n, heartbeat.KindGrant) == 1; got != c.free {
				t.Errorf("sent %q, want the vote free: %v", n.kinds(), c.free)
			}
		})
	}

	// An instance that withdraws its claim frees its own vote.
	w, n := claimingNode(t, quorum(2))
	c := w.fake(low)
	c.p.Quorum = 2
	c.claimEpoch(5).send(heartbeat.KindClaim)
	n.want(slave, sent("withdraw grant"), emitted("peer.joined state"), guardClosed)
}

func resignsAt(m *fake, epoch uint64) func(*heartbeat.Packet) {
	return func(p *heartbeat.Packet) {
		p.Resigned = heartbeat.Resignation{Instance: m.id(), Epoch: epoch}
	}
}

func TestOldResignationDoesNotEndALaterTerm(t *testing.T) {
	w, n, m := slaveWithMaster(t)
	w.fake(low).send(heartbeat.KindHeartbeat, resignsAt(m, 6))
	if n.m.View(w.now).Follow.Instance != m.id() {
		t.Error("the resignation of the epoch 6 has ended the term of the epoch 7")
	}
}

// The master's packets do not reach this voter, but a peer keeps reporting new ones.
func TestVoterRefusesAClaimWhileAPeerReportsALiveMaster(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, quorum(2))
	unheard, reporter, claimer := w.fake(high).masterOfEpoch(7), w.slave(low), w.fake(low+1)
	reporter.p.Quorum, claimer.p.Quorum = 2, 2
	for i := range uint64(8) {
		w.run(delay)
		reporter.send(heartbeat.KindHeartbeat, sees(unheard, i+1))
	}

	claimer.send(heartbeat.KindHeartbeat)
	n.clear()
	claimer.claimEpoch(9).send(heartbeat.KindClaim)
	if p := n.lastSent(heartbeat.KindRefusal); p.Master.Instance != unheard.id() {
		t.Error("the refusal does not name the master")
	}
	if n.disk.Granted != 0 {
		t.Error("granted against a live master")
	}
}

// This instance may still be bound by a vote from before its start (the embargo). When the master resigns in its
// favour, it only reports that the master is gone.
func TestNamedSuccessorDoesNotClaimDuringItsEmbargo(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, quorum(2), saved(election.State{Promise: 3 * down}))
	oldMaster := w.slave(high).masterOfEpoch(7)
	oldMaster.p.Quorum = 2
	w.run(2 * down) // the embargo lasts on

	oldMaster.live = false
	n.clear()
	oldMaster.stepDown().send(heartbeat.KindResign, resigns(oldMaster, n.cfg.Self))
	n.want(slave, noPackets, emitted("master"), guardClosed)
}

// The master's lease depends on one voter, which dies. Its last vote still counts. That is safe, because a restarted
// voter elects no new master while that vote may be valid.
func TestVoteOfADeadVoterCountsUntilItExpires(t *testing.T) {
	w, n, lastVoter, absent := masterWithSlaves(t, quorum(2))
	absent.live, absent.grants = false, false
	w.run(2 * down)
	n.wantState(master)

	n.clear()
	lastVoter.live, lastVoter.grants = false, false
	n.step(election.Died{Obituary: lastVoter.obituary()})
	n.wantState(master)

	w.run(down)
	n.wantState(slave)
}

// A claim is repeated quickly at first, because a packet may be lost. Later it spares a network that may be overloaded.
func TestUnansweredClaimBecomesRare(t *testing.T) {
	w, n, m := slaveWithMaster(t, quorum(2))
	n.step(election.Died{Obituary: m.obituary()})
	n.runUntil(claiming, delay)
	n.clear()
	from := w.now
	claims := func() (count int) {
		for _, p := range n.sent {
			if p.Kind == heartbeat.KindClaim {
				count++
			}
		}
		return count
	}

	w.run(delay / 20)
	if got := claims(); got < 3 {
		t.Errorf("%d claims in the first %v, want at least 3", got, w.now-from)
	}

	n.runUntil(slave, 2*down)
	if took := w.now - from; took < down-delay {
		t.Errorf("withdrawn after %v, want at least %v", took, down-delay)
	}
	if got := claims(); got > 40 {
		t.Errorf("%d claims in %v that nobody answered, want at most 40", got, w.now-from)
	}
}

// Both voters fall silent. The guard tells the caller until when the master may work.
func TestMasterWithoutVotesStepsDownExactlyWhenItsGuardEnds(t *testing.T) {
	w, n, a, b := masterWithSlaves(t, quorum(2))
	a.live, b.live, a.grants, b.grants = false, false, false, false
	w.run(delay)
	until := n.guard.Until

	n.runUntil(slave, 2*down)
	if late := w.now - until; late < 0 || late > flight {
		t.Errorf("stops %v after its guard, want between 0 and %v", late, flight)
	}
}

// Two masters have the epoch 1, and the one that ranks lower reports a term with the epoch 40.
func TestMasterRaisesItsEpochOnlyAfterItsRivalHasSteppedDown(t *testing.T) {
	w, n, _, _ := masterWithSlaves(t)
	rival := w.slave(low - 1).masterOfEpoch(1)
	rival.p.MaxEpoch = 40

	w.run(2 * delay)
	n.wantState(master)
	if n.guard.Epoch != 1 {
		t.Errorf("epoch %d while another master is heard, want 1", n.guard.Epoch)
	}

	rival.stepDown()
	w.run(2 * delay)
	if n.guard.Epoch != 41 {
		t.Errorf("epoch %d afterwards, want 41", n.guard.Epoch)
	}
}

func TestClaimRaisesAnEpochThatARivalOrAVoterHasUsed(t *testing.T) {
	// This instance claims the epoch 1, and so does a rival that ranks worse.
	w, n := claimingNode(t)
	w.fake(high).claimEpoch(1).send(heartbeat.KindClaim)
	if p := n.lastSent(heartbeat.KindClaim); p.Epoch != 2 {
		t.Errorf("crossed: claims epoch %d, want 2", p.Epoch)
	}

	// A voter refuses, because it has voted in the epoch 1 already.
	w, n = claimingNode(t, quorum(2))
	voter := w.fake(high)
	voter.p.Quorum = 2
	voter.send(heartbeat.KindRefusal, func(p *heartbeat.Packet) { p.Promise.Epoch = 1 })
	if p := n.lastSent(heartbeat.KindClaim); p.Epoch != 2 {
		t.Errorf("refused: claims epoch %d, want 2", p.Epoch)
	}
}

// Two late packets of a process that was restarted are no clone.
func TestLatePacketsAreNoClone(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, quorum(2))
	w.run(3 * delay)
	old := w.fake(low)
	old.p.Node, old.p.Name, old.p.Quorum = n.cfg.Node, n.cfg.Name, 2
	old.deaf = true // it had ended before this instance started
	old.send(heartbeat.KindHeartbeat)
	w.run(2*delay + flight)
	old.send(heartbeat.KindHeartbeat)
	w.run(2 * delay)
	if countEvents(n, election.EventClone) != 0 || n.state() == fault {
		t.Error("two late packets are taken for a live instance")
	}
}

func TestOperatorsOrdersOverruleMaintenanceAndIsolation(t *testing.T) {
	// A master that is drained during a maintenance resigns, and names no successor.
	_, n, _, _ := masterWithSlaves(t)
	n.step(election.SetMaintenance{For: time.Hour})
	n.step(election.Drain{})
	n.wantState(slave)
	if p := n.lastSent(heartbeat.KindResign); !p.Resigned.Heir.IsZero() {
		t.Error("names an heir in maintenance")
	}

	// A drain makes the master resign, although the handover that is under way finds no successor.
	w, n, _, _ := masterWithSlaves(t)
	n.step(election.Handover{})
	n.step(election.Drain{})
	w.run(delay)
	n.wantState(slave)

	// A forced term is not ended by isolation.
	w = newWorld(t)
	n = w.node(me)
	a, b := w.slave(low), w.slave(high)
	w.run(delay)
	n.step(election.Promote{Force: true})
	w.runUntilMaster(n)
	a.live, b.live = false, false
	w.run(3 * down)
	n.wantState(master)

	// The same version of maintenance stays as it is.
	_, n, m := slaveWithMaster(t)
	o := n.w.fake(low)
	o.p.Maintenance = heartbeat.Maintenance{Version: 3, Left: time.Minute}
	o.send(heartbeat.KindHeartbeat)
	m.p.Maintenance = heartbeat.Maintenance{Version: 3, Left: time.Hour}
	m.send(heartbeat.KindHeartbeat)
	if got := n.m.View(n.w.now).Maintenance; got > time.Minute {
		t.Errorf("maintenance for %v", got)
	}
}

func TestForceIsAdvisedOnlyIfVotersAreMissing(t *testing.T) {
	// An instance that hears no voter advises force, unless its own network is down.
	alone := newWorld(t)
	n := alone.node(me, quorum(2))
	alone.run(down + 2*delay)
	want := "1 vote is heard, 2 votes are needed"
	if v := n.m.View(alone.now); v.NoMajority != want || !v.ForceHelps {
		t.Errorf("alone: %q, force helps: %v; want %q, true", v.NoMajority, v.ForceHelps, want)
	}

	n.step(election.Carrier{Up: false})
	if v := n.m.View(alone.now); v.ForceHelps {
		t.Errorf("cut off: %q, want no advice to force", v.NoMajority)
	}

	// It also does so beside a reinstalled voter, whose mark is not the listed one.
	w := newWorld(t)
	seat := func(b byte, mark uint16) announce.Seat {
		node := config(b).Node
		return announce.Seat{Node: [4]byte(node[:4]), Mark: mark, Votes: 1}
	}
	list := announce.Voters{
		Epoch:  1,
		Quorum: 2,
		Seats:  [announce.MaxSeats]announce.Seat{seat(me, 1), seat(low, 2), seat(high, 3)},
	}
	n = w.node(me, quorum(2), saved(election.State{Reigned: 1, Mark: 1, Voters: list}))
	reinstalled := w.voter(low, 2)
	reinstalled.p.Traits, reinstalled.p.Mark, reinstalled.p.Wish = announce.TraitSections|announce.TraitVoters, 9, 1
	w.run(4 * down)
	const needsMaster = "1 vote is heard, 2 votes are needed; only a master can give a vote"
	if v := n.m.View(w.now); !strings.HasPrefix(v.NoMajority, needsMaster) || !v.ForceHelps {
		t.Errorf("beside a voter that was installed anew: %q, force helps: %v", v.NoMajority, v.ForceHelps)
	}

	// If all voters are present but drained, the advice is to resume one.
	w = newWorld(t)
	n = w.node(me, quorum(2))
	w.voter(low, 2).p.Flags |= heartbeat.FlagDrained
	w.voter(high, 2).p.Flags |= heartbeat.FlagDrained
	w.run(delay)
	n.step(election.Drain{})
	w.run(5 * down)
	if got := n.m.View(w.now).NoMajority; got != "" {
		t.Errorf("all are drained: %q, want nothing about votes", got)
	}

	var advice string
	for _, e := range n.events {
		if e.Type == election.EventNoCandidate {
			advice = e.Detail
		}
	}
	if want := "all instances are drained: resume one"; advice != want {
		t.Errorf("told %q, want %q", advice, want)
	}
}

// The save of the claim's epoch hangs. Without a quorum, the claim goes on after a timeout. With one, it waits for the
// save.
func TestSlowDiskDelaysAClaimButDoesNotEndIt(t *testing.T) {
	for _, q := range []uint8{0, 2} {
		t.Run(fmt.Sprint("quorum=", q), func(t *testing.T) {
			w := newWorld(t)
			n := w.node(me, quorum(q))
			n.holdSave = true
			if q > 0 {
				w.voter(low, q)
			}

			n.runUntil(claiming, 10*time.Second)
			w.run(2 * down)
			if q > 0 {
				n.wantState(claiming)
				n.step(election.Saved{Seq: n.saveSeq})
				n.holdSave = false
			}
			n.runUntil(master, 2*delay)
		})
	}
}

// This instance's disk hangs while it stores its own claim, and a rival claims a greater epoch. Once the save is done,
// its packets give the vote to the rival, and never take it back.
func TestVoteForARivalEndsAClaimThatIsNotYetStored(t *testing.T) {
	w := newWorld(t)
	n := w.node(me, quorum(2))
	n.holdSave = true
	rival := w.fake(high)
	rival.p.Quorum, rival.live = 2, true
	n.runUntil(claiming, 10*time.Second)

	rival.claimEpoch(n.disk.MaxEpoch + 5)
	for range 3 * retries {
		rival.send(heartbeat.KindClaim)
		w.run(delay)
	}
	n.clear()
	n.step(election.Saved{Seq: n.saveSeq})
	w.run(delay)

	granted := false
	for _, p := range n.sent {
		granted = granted || p.Promise.Instance == rival.id()
		if granted && p.Promise.Instance != rival.id() {
			t.Fatalf("a %v gives the vote to %v while another has it", p.Kind, p.Promise.Instance)
		}
	}
	if !granted {
		t.Errorf("never votes: sent %q", n.kinds())
	}
}

func TestVoteThatExpiresWhileItIsStoredIsNotSent(t *testing.T) {
	for saveTime, wantGrant := range map[time.Duration]bool{delay: true, 2 * down: false} {
		t.Run(fmt.Sprint("saveTime=", saveTime), func(t *testing.T) {
			w := newWorld(t)
			n, candidate := w.node(me, quorum(2), witness), w.voter(low, 2)
			w.run(2 * down)

			n.holdSave, candidate.live = true, false
			candidate.claimEpoch(1).send(heartbeat.KindClaim)
			w.run(saveTime)
			n.clear()
			n.step(election.Saved{Seq: n.saveSeq})

			if sent := n.kinds(); strings.Contains(sent, "grant") != wantGrant {
				t.Errorf("after a save of %v it sends %q, want a grant = %v", saveTime, sent, wantGrant)
			}
		})
	}
}
