package election_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// Otherwise one machine would have two votes, and could commit by itself.
func TestAnotherProcessOfTheMastersMachineIsNoHolder(t *testing.T) {
	w, a, b, _ := threeVoters(t, allKeepCopies)
	want, own := slices.Clone(a.holders.Slaves), a.lastSent(heartbeat.KindHeartbeat)
	other := w.fake(9)
	other.p.Node, other.p.Name, other.p.Mark = own.Node, own.Name, own.Mark
	other.p.Quorum, other.p.Traits, other.p.Voters = own.Quorum, own.Traits, own.Voters
	other.send(heartbeat.KindHeartbeat)
	a.reports(commitsKeepUp, a, b)
	w.run(delay)
	if !slices.Equal(a.holders.Slaves, want) {
		t.Errorf("the slaves are %v, want %v", a.holders.Slaves, want)
	}
}

// A forced master commits alone, so a slave that was complete a moment ago may lack a committed record.
func TestForcedMasterEndsNoLoan(t *testing.T) {
	w, a, b, lender := threeVoters(t, thirdKeepsNoCopy)
	a.frozen, lender.frozen = true, true
	w.run(2 * down)
	b.step(election.Promote{Force: true})
	b.runUntil(heartbeat.StateMaster, 2*down)
	w.run(delay)
	b.reports(commitsKeepUp, a, b)
	w.run(2 * delay)
	if flags := b.lastSent(heartbeat.KindHeartbeat).Copy.Flags; !b.holders.Forced || flags.Has(heartbeat.CopyReturn) {
		t.Errorf("the holders are %+v, and the flags %v", b.holders, flags)
	}
}

const intactOnDisk = heartbeat.CopyIntact | heartbeat.CopyDurable

func committing(position uint16) option {
	return func(c *election.Config, _ *election.State) {
		c.Quorum, c.Commits, c.Position = 2, true, position
	}
}

// has tells the node that its synchronous cache ends at record last of the first term.
func (n *node) has(last uint64, flags heartbeat.CopyFlags) {
	n.step(election.LogAt{Log: heartbeat.LogPos{Epoch: 1, N: last}, Sync: true, Copy: flags})
}

// reports tells a master how the commits go, for the holders that it has named last.
func (n *node) reports(lagging bool, complete ...*node) {
	in := election.Committed{Seq: n.holders.Seq, Lagging: lagging, Needed: lagging}
	for _, o := range complete {
		in.Complete = append(in.Complete, o.cfg.Self)
	}
	n.step(in)
}

func (n *node) commit() election.CommitView { return n.m.View(n.w.now).Commit }

func (n *node) warned() bool { return strings.Contains(n.eventTypes(), "lost") }

// threeVoters returns the master a and two other voters. With lender, the third keeps no copy.
func threeVoters(t *testing.T, lender bool, more ...option) (w *world, a, b, c *node) {
	w = newWorld(t)
	a, b = w.node(1, append(more, committing(1))...), w.node(2, committing(2))
	if lender {
		c = w.node(3, committing(3), witness)
		c.step(election.LogAt{Sync: true, Copy: heartbeat.CopyNone})
	} else {
		c = w.node(3, committing(3))
	}
	a.runUntil(heartbeat.StateMaster, 3*down)
	a.has(5, intactOnDisk)
	b.has(5, intactOnDisk)
	if !lender {
		c.has(5, intactOnDisk)
	}
	w.run(2 * delay)
	a.reports(commitsKeepUp, a, b)
	w.run(2 * delay)
	return w, a, b, c
}

func TestOnlyVotersAreHolders(t *testing.T) {
	w, a, b, c := threeVoters(t, allKeepCopies)
	w.node(4, committing(4)).has(5, intactOnDisk)
	w.run(2 * down)
	want := []election.Holder{{Instance: b.cfg.Self, Votes: 1}, {Instance: c.cfg.Self, Votes: 1}}
	if h := a.holders; h.Own != 1 || h.Quorum != 2 || !slices.Equal(h.Slaves, want) {
		t.Errorf("the holders are %+v, want the slaves %v", h, want)
	}

	c.has(5, heartbeat.CopyIntact)
	w.run(2 * delay)
	if v := a.commit(); !v.Durable || !slices.Equal(v.InMemory, []string{c.cfg.Name}) {
		t.Errorf("the view is %+v, want only %s in memory", v, c.cfg.Name)
	}
}

func TestQuorumOfIntactCopiesTakesOverAtOnce(t *testing.T) {
	_, a, b, _ := threeVoters(t, allKeepCopies)
	a.frozen = true
	b.runUntil(heartbeat.StateMaster, down+delay)
	if b.warned() {
		t.Errorf("the events are %q", b.eventTypes())
	}
}

func TestDamagedCopyDoesNotVouch(t *testing.T) {
	w, a, b, c := threeVoters(t, allKeepCopies)
	c.has(2, heartbeat.CopyDurable)
	a.frozen = true
	w.run(5 * down)
	b.wantState(heartbeat.StateSlave)
	if why := b.commit().Lacking; !strings.Contains(why, "too few voters have an intact copy") {
		t.Errorf("the reason is %q", why)
	}

	b.step(election.Promote{Force: true})
	b.runUntil(heartbeat.StateMaster, down)
	if !b.warned() {
		t.Errorf("a forced master does not warn: %q", b.eventTypes())
	}
}

// The successor was away when the first fence was committed, so only the other voter has noted that there are any.
func TestRelianceOfAnotherVoter(t *testing.T) {
	for flags, want := range map[heartbeat.CopyFlags]bool{0: false, heartbeat.CopyRelied: true} {
		t.Run(fmt.Sprint("flags=", flags), func(t *testing.T) {
			w, a, b, c := threeVoters(t, allKeepCopies)
			a.step(election.LogAt{Log: pos(1, 5), Async: true, Copy: heartbeat.CopyIntact})
			b.step(election.LogAt{Log: pos(1, 5), Async: true, Copy: heartbeat.CopyIntact})
			c.step(election.LogAt{Log: pos(1, 5), Async: true, Copy: flags})
			w.run(2 * delay)
			a.frozen = true
			b.runUntil(heartbeat.StateMaster, 3*down)
			if b.warned() != want {
				t.Errorf("with the flags %b the events are %q", flags, b.eventTypes())
			}
		})
	}
}

func TestWithoutAQuorumOnlyAStartFromAReliedCopyWarnsOfLoss(t *testing.T) {
	relied := election.LogAt{Log: pos(7, 5), Async: true, Copy: heartbeat.CopyRelied}
	for at, want := range map[election.LogAt]bool{relied: true, {Log: pos(7, 5), Async: true}: false} {
		t.Run(fmt.Sprint("flags=", at.Copy), func(t *testing.T) {
			n := newWorld(t).node(me)
			n.step(at)
			n.runUntil(master, 3*down)
			if n.warned() != want {
				t.Errorf("after a start with %+v the events are %q", at, n.eventTypes())
			}
		})
	}
	_, n, m := slaveWithMaster(t)
	n.step(relied)
	m.live = false
	n.runUntil(master, 3*down)
	if n.warned() {
		t.Errorf("after a takeover the events are %q", n.eventTypes())
	}
}

// The winner was stopped gracefully before the others crashed, so only they know of the crash.
func TestCrashOfOthersWithoutAQuorum(t *testing.T) {
	caughtUp := heartbeat.CopyRelied | heartbeat.CopyIntact
	for flags, want := range map[heartbeat.CopyFlags]bool{0: false, heartbeat.CopyRelied: true, caughtUp: false} {
		t.Run(fmt.Sprint("flags=", flags), func(t *testing.T) {
			w := newWorld(t)
			winner, other := w.node(me), w.node(me+1)
			winner.step(election.LogAt{Log: pos(7, 5), Async: true})
			other.step(election.LogAt{Log: pos(7, 5), Async: true, Copy: flags})
			other.step(election.Drain{})
			winner.runUntil(master, 3*down)
			if winner.warned() != want {
				t.Errorf("with the flags %b the events are %q", flags, winner.eventTypes())
			}
		})
	}
}

func TestWinnerThatCannotPullGivesUp(t *testing.T) {
	w, a, b, c := threeVoters(t, allKeepCopies)
	c.step(election.Drain{})
	c.has(9, intactOnDisk)
	a.frozen = true
	b.runUntil(heartbeat.StateOpening, 2*down)
	w.run(down + delay)
	b.wantState(heartbeat.StateSlave)
	if strings.Contains(b.eventTypes(), "promoted") {
		t.Errorf("it has opened without the records: %q", b.eventTypes())
	}
}

func TestLoanCountsOnceStoredAndEndsWhenTheSlaveHasCaughtUp(t *testing.T) {
	w, a, b, c := threeVoters(t, thirdKeepsNoCopy)
	c.holdSave = true
	a.reports(commitsLag, a)
	w.run(delay / 2)
	if a.holders.Lent != 0 || c.disk.Loan.To.IsZero() {
		t.Fatalf("%d votes are lent before the loan %+v is stored", a.holders.Lent, c.disk.Loan)
	}

	c.holdSave = false
	c.step(election.Saved{Seq: c.saveSeq})
	w.run(2 * flight)
	if a.holders.Lent != 1 || !a.commit().Borrowing {
		t.Fatalf("the holders are %+v after the loan is stored", a.holders)
	}

	a.reports(commitsKeepUp, a, b) // the report is about the time before the last commits with the lent vote
	w.run(2 * delay)
	if a.holders.Lent != 0 || c.disk.Loan.To.IsZero() {
		t.Fatalf("%d votes count and the loan is %+v, want none and the loan kept", a.holders.Lent, c.disk.Loan)
	}

	a.reports(commitsKeepUp, a, b)
	w.run(4 * flight)
	if want := (election.Loan{Known: true}); c.disk.Loan != want {
		t.Errorf("the loan is %+v, want it returned", c.disk.Loan)
	}
}

func TestStaleCopyWaitsForTheBorrower(t *testing.T) {
	w, a, b, _ := threeVoters(t, thirdKeepsNoCopy)
	a.reports(commitsLag, a)
	w.run(delay)
	a.frozen = true
	w.run(5 * down)
	b.wantState(heartbeat.StateSlave)
	if why := b.commit().Lacking; !strings.HasPrefix(why, a.cfg.Name+" went on alone") {
		t.Errorf("the reason is %q", why)
	}
}

// A borrower that is back under a new name may be an older clone. The advice must not be to bring it back.
func TestRenamedBorrowerNeedsAnOperator(t *testing.T) {
	w, a, b, _ := threeVoters(t, thirdKeepsNoCopy)
	a.reports(commitsLag, a)
	w.run(delay)
	a.frozen = true
	renamed := w.node(27, committing(1), func(c *election.Config, st *election.State) {
		c.Name = "renamed"
		*st, _ = a.disk.Renamed(true)
	})
	renamed.has(5, intactOnDisk)
	w.run(5 * down)
	for _, n := range []*node{b, renamed} {
		n.wantState(heartbeat.StateSlave)
		if why := n.commit().Lacking; !strings.HasPrefix(why, "renamed has the state of a machine") {
			t.Errorf("the reason of %s is %q", n.cfg.Name, why)
		}
	}
}

// Two spares must not both get a vote before one of them has the committed records.
func TestVotersWaitForACopy(t *testing.T) {
	w, a, b, c := threeVoters(t, allKeepCopies)
	d, e := w.node(4, committing(4)), w.node(5, committing(5))
	d.has(1, intactOnDisk)
	e.has(1, intactOnDisk)
	w.run(2 * down)
	goesOn := func(complete ...*node) {
		for range 4 * retries {
			a.reports(commitsKeepUp, complete...)
			w.run(delay)
		}
	}
	c.frozen = true
	goesOn(a, b)
	b.frozen = true
	goesOn(a)
	if spares := a.m.View(w.now).Spares; !slices.Equal(spares, []string{e.cfg.Name}) {
		t.Fatalf("the spares are %v, want %s", spares, e.cfg.Name)
	}

	goesOn(a, d)
	if spares := a.m.View(w.now).Spares; len(spares) > 0 {
		t.Errorf("the spares are %v, want none", spares)
	}
}

// The machine that went on alone is installed anew, so its entries are lost for good.
func TestLostBorrowerIsReported(t *testing.T) {
	w, a, b, _ := threeVoters(t, thirdKeepsNoCopy)
	b.step(election.LogAt{Log: b.log.Log, Async: true, Copy: heartbeat.CopyIntact})
	a.reports(commitsLag, a)
	w.run(delay)
	a.frozen = true
	w.node(27, committing(1), witness) // it has the name of a
	b.runUntil(heartbeat.StateMaster, 5*down)
	if !b.warned() {
		t.Errorf("the events are %q", b.eventTypes())
	}
}

func TestBorrowerWaitsForItsSuccessor(t *testing.T) {
	handoverWait := func(c *election.Config, _ *election.State) { c.HandoverWait = 2 * down }
	w, a, b, _ := threeVoters(t, thirdKeepsNoCopy, handoverWait)
	a.reports(commitsLag, a)
	a.step(election.Stop{})
	w.run(down)
	a.wantState(heartbeat.StateMaster)

	a.reports(commitsKeepUp, a, b)
	b.runUntil(heartbeat.StateMaster, delay)
}

func TestEarlierMasterEndsALoan(t *testing.T) {
	w, a, b, c := threeVoters(t, thirdKeepsNoCopy)
	b.step(election.Drain{})
	a.reports(commitsLag, a)
	w.run(delay)
	a.frozen = true
	w.node(27, quorum(2), saved(a.disk)).runUntil(heartbeat.StateMaster, 5*down)
	w.run(2 * delay)
	if c.disk.Loan != (election.Loan{}) {
		t.Errorf("the loan is %+v", c.disk.Loan)
	}
}

// The peer's log grows after the election, and the winner never copies it.
func TestWinnerYieldsToAnEligiblePeerWithALongerLog(t *testing.T) {
	for name, tt := range map[string]struct {
		sync, drained bool
		yields        bool
	}{
		"the peer can take over": {sync: true, yields: true},
		"the peer is drained":    {sync: true, drained: true},
		"no commit was awaited":  {},
	} {
		t.Run(name, func(t *testing.T) {
			w, a, b, c := threeVoters(t, allKeepCopies)
			at := func(record uint64) election.LogAt {
				return election.LogAt{Log: pos(1, record), Sync: tt.sync, Async: !tt.sync}
			}
			for _, n := range w.nodes {
				n.step(at(5))
			}
			if tt.drained {
				c.step(election.Drain{})
			}
			w.run(2 * delay)
			a.frozen, b.holdBarrier = true, true
			b.runUntil(heartbeat.StateOpening, 2*down)
			b.clear()
			c.step(at(9))
			w.run(2 * delay)
			b.holdBarrier = false
			b.step(election.BarrierDone{Epoch: b.m.View(w.now).Epoch})
			w.run(2 * down)
			forCache := func(e election.Event) bool { return strings.Contains(e.Detail, "may be missing here") }
			yielded := slices.ContainsFunc(b.events, forCache)
			if yielded != tt.yields || (b.state() == heartbeat.StateMaster) == tt.yields {
				t.Errorf("the state is %v, and the events are %q", b.state(), b.eventTypes())
			}
		})
	}
}

// A slave that may lack records waits for longer than the master's timeout, so that a better copy can go first.
func TestTakeoverFromASilentMaster(t *testing.T) {
	for name, tt := range map[string]struct {
		outOfSync time.Duration // for how long the master was still heard after this slave had been in sync
		set       time.Duration // the setting promote.wait
		peerHas   uint64        // the last record of another slave; this one has the record 5
		waits     bool
	}{
		"in sync":             {peerHas: 5},
		"out of sync":         {outOfSync: 2 * delay, peerHas: 5, waits: true},
		"promote.wait is set": {set: down, peerHas: 5, waits: true},
		"a peer has more":     {peerHas: 6, waits: true},
	} {
		t.Run(name, func(t *testing.T) {
			w, n, m := slaveWithMaster(t, promoteWait(tt.set))
			w.slave(low).p.Log = pos(7, tt.peerHas)
			n.inStep(pos(7, 5), w.now)
			m.live = true
			w.run(tt.outOfSync)
			m.live = false
			if took := n.runUntil(claiming, 3*down); (took > down+delay/2) != tt.waits {
				t.Errorf("claims after %v, want a wait: %v", took, tt.waits)
			}
		})
	}
}

func TestRestartWithoutAQuorum(t *testing.T) {
	for name, tt := range map[string]struct {
		concluded bool
		lastTerm  uint64
		warns     bool
	}{
		"a graceful stop": {true, 7, false},
		"a crash":         {false, 7, true},
		"a later term":    {true, 8, true},
	} {
		t.Run(name, func(t *testing.T) {
			n := newWorld(t).node(me, saved(election.State{Reigned: tt.lastTerm, MaxEpoch: tt.lastTerm}))
			n.step(election.LogAt{Log: pos(7, 5), Sync: true, Concluded: tt.concluded})
			n.runUntil(master, 4*down)
			if n.warned() != tt.warns {
				t.Errorf("after %s the events are %q", name, n.eventTypes())
			}
		})
	}
}

func TestNewMasterCopiesFromNoPeerThatRefuses(t *testing.T) {
	for refuses, want := range map[bool]int{false: 1, true: 0} {
		t.Run(fmt.Sprint("refuses=", refuses), func(t *testing.T) {
			w := newWorld(t)
			n, peer := w.node(me), w.slave(high)
			peer.p.Cache = peer.addr
			w.run(5 * delay / 2)
			peer.live = false
			peer.send(heartbeat.KindHeartbeat)

			// The peer's silence is reported, but has not lasted for a lease.
			n.runUntil(heartbeat.StateClaiming, 2*down)
			w.run(delay / 2)
			if refuses {
				n.step(election.Refused{Peer: peer.id()})
			}
			n.runUntil(heartbeat.StateMaster, down)

			i := slices.IndexFunc(n.events, func(e election.Event) bool { return e.Type == election.EventBarrier })
			if got := n.events[i].Addrs; len(got) != want {
				t.Errorf("refuses %v: it copies from %v, want %d caches", refuses, got, want)
			}
		})
	}
}

func TestWinnerWaitsForALongerLogOnlyWhileRecordsArrive(t *testing.T) {
	for _, brings := range []bool{true, false} {
		t.Run(fmt.Sprint("brings=", brings), func(t *testing.T) {
			w := newWorld(t)
			n := w.node(me)
			n.holdBarrier = true
			f := w.slave(low)
			f.p.Log, f.p.Flags = pos(7, 100), heartbeat.FlagVoter
			n.runUntil(opening, 3*down)
			for range 5 {
				w.run(down)
				if n.state() == opening {
					n.step(election.BarrierDone{Epoch: n.m.View(w.now).Epoch, Brought: brings})
				}
			}
			if got := n.state() == opening; got != brings {
				t.Errorf("still waits = %v, want %v", got, brings)
			}
		})
	}
}
