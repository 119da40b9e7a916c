package election_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

// The holders are the instances whose acknowledgements count for a commit. A second process with the identity of the
// master a is not among them. Otherwise one machine would have two votes, and could commit by itself.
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

// The slave b is forced to be master while the other voters are down. It must not return the votes that a witness may
// have lent. A forced master commits alone, so a slave that was complete a moment ago may lack a committed record.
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
		t.Errorf("holders = %+v, flags = %v, want forced holders and no CopyReturn", b.holders, flags)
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

// A fourth instance has a copy of the cache, but no vote. The master a counts only the acknowledgements of the voters b
// and c for its commits.
func TestOnlyVotersAreHolders(t *testing.T) {
	w, a, b, c := threeVoters(t, allKeepCopies)
	w.node(4, committing(4)).has(5, intactOnDisk)
	w.run(2 * down)

	want := []election.Holder{{Instance: b.cfg.Self, Votes: 1}, {Instance: c.cfg.Self, Votes: 1}}
	if h := a.holders; h.Own != 1 || h.Quorum != 2 || !slices.Equal(h.Slaves, want) {
		t.Errorf("the holders are %+v, want the slaves %v", h, want)
	}

	// The view names a voter whose copy is no longer on disk.
	c.has(5, heartbeat.CopyIntact)
	w.run(2 * delay)
	if v := a.commit(); !v.Durable || !slices.Equal(v.InMemory, []string{c.cfg.Name}) {
		t.Errorf("the view is %+v, want only %s in memory", v, c.cfg.Name)
	}
}

// The master fails. The two intact copies prove the successor's log complete, so it neither waits nor warns.
func TestQuorumOfIntactCopiesTakesOverAtOnce(t *testing.T) {
	_, oldMaster, successor, _ := threeVoters(t, allKeepCopies)

	oldMaster.frozen = true
	successor.runUntil(heartbeat.StateMaster, down+delay)

	if successor.warned() {
		t.Errorf("the events are %q, want no warning of a loss", successor.eventTypes())
	}
}

// One slave has lost records, and then the master fails. A single intact copy cannot prove that it has all commits, so
// its instance becomes master only by force, and warns of a possible loss.
func TestDamagedCopyDoesNotVouch(t *testing.T) {
	w, oldMaster, intact, damaged := threeVoters(t, allKeepCopies)
	damaged.has(2, heartbeat.CopyDurable)

	oldMaster.frozen = true
	w.run(5 * down)
	intact.wantState(heartbeat.StateSlave)
	if why := intact.commit().Lacking; !strings.Contains(why, "too few voters have an intact copy") {
		t.Errorf("the reason is %q, want that too few copies are intact", why)
	}

	intact.step(election.Promote{Force: true})
	intact.runUntil(heartbeat.StateMaster, down)
	if !intact.warned() {
		t.Errorf("a forced master does not warn: %q", intact.eventTypes())
	}
}

// The successor of an asynchronous cache cannot prove its log complete. It warns only if a program has waited for a
// commit (CopyRelied), even if only the other voter knows of that.
func TestRelianceOfAnotherVoter(t *testing.T) {
	for flags, want := range map[heartbeat.CopyFlags]bool{0: false, heartbeat.CopyRelied: true} {
		t.Run(fmt.Sprint("flags=", flags), func(t *testing.T) {
			w, oldMaster, successor, otherVoter := threeVoters(t, allKeepCopies)
			oldMaster.step(election.LogAt{Log: pos(1, 5), Async: true, Copy: heartbeat.CopyIntact})
			successor.step(election.LogAt{Log: pos(1, 5), Async: true, Copy: heartbeat.CopyIntact})
			otherVoter.step(election.LogAt{Log: pos(1, 5), Async: true, Copy: flags})
			w.run(2 * delay)

			oldMaster.frozen = true
			successor.runUntil(heartbeat.StateMaster, 3*down)
			if successor.warned() != want {
				t.Errorf("events = %q, want a warning of a loss = %v", successor.eventTypes(), want)
			}
		})
	}
}

// CopyRelied means that a program has waited for a commit of the asynchronous cache. The first master after a start
// then warns of a possible loss.
func TestWithoutAQuorumOnlyAStartFromAReliedCopyWarnsOfLoss(t *testing.T) {
	relied := election.LogAt{Log: pos(7, 5), Async: true, Copy: heartbeat.CopyRelied}
	for at, want := range map[election.LogAt]bool{relied: true, {Log: pos(7, 5), Async: true}: false} {
		t.Run(fmt.Sprint("flags=", at.Copy), func(t *testing.T) {
			n := newWorld(t).node(me)
			n.step(at)
			n.runUntil(master, 3*down)
			if n.warned() != want {
				t.Errorf("events = %q, want a warning of a loss = %v", n.eventTypes(), want)
			}
		})
	}

	// A slave that takes over with such a copy does not warn.
	_, n, m := slaveWithMaster(t)
	n.step(relied)
	m.live = false
	n.runUntil(master, 3*down)
	if n.warned() {
		t.Errorf("after a takeover the events are %q, want no warning", n.eventTypes())
	}
}

// A new master warns of a possible loss if a peer has crashed after a program waited for a commit (CopyRelied), and has
// not caught up since. The winner was stopped gracefully before the others crashed, so only they know of the crash.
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
				t.Errorf("events = %q, want a warning of a loss = %v", winner.eventTypes(), want)
			}
		})
	}
}

// A drained voter has 9 records, and the winner of the election only 5. The missing ones never arrive, so the winner
// steps down without starting its work.
func TestWinnerThatCannotPullGivesUp(t *testing.T) {
	w, oldMaster, winner, ahead := threeVoters(t, allKeepCopies)
	ahead.step(election.Drain{})
	ahead.has(9, intactOnDisk)

	oldMaster.frozen = true
	winner.runUntil(heartbeat.StateOpening, 2*down)
	w.run(down + delay)

	winner.wantState(heartbeat.StateSlave)
	if strings.Contains(winner.eventTypes(), "promoted") {
		t.Errorf("it has opened without the records: %q", winner.eventTypes())
	}
}

// While its slave b lags, the master a borrows the vote of a witness, so that it can commit alone.
func TestLoanCountsOnceStoredAndEndsWhenTheSlaveHasCaughtUp(t *testing.T) {
	w, a, b, lender := threeVoters(t, thirdKeepsNoCopy)

	// The vote counts only once the witness has stored the loan.
	lender.holdSave = true
	a.reports(commitsLag, a)
	w.run(delay / 2)
	if a.holders.Lent != 0 || lender.disk.Loan.To.IsZero() {
		t.Fatalf("%d votes are lent before the loan %+v is stored", a.holders.Lent, lender.disk.Loan)
	}

	lender.holdSave = false
	lender.step(election.Saved{Seq: lender.saveSeq})
	w.run(2 * flight)
	if a.holders.Lent != 1 || !a.commit().Borrowing {
		t.Fatalf("the holders are %+v after the loan is stored, want one lent vote", a.holders)
	}

	// The slave catches up. The first report does not cover the last commits with the lent vote, so only the second
	// one ends the loan.
	a.reports(commitsKeepUp, a, b)
	w.run(2 * delay)
	if a.holders.Lent != 0 || lender.disk.Loan.To.IsZero() {
		t.Fatalf("%d votes count and the loan is %+v, want none and the loan kept", a.holders.Lent, lender.disk.Loan)
	}

	a.reports(commitsKeepUp, a, b)
	w.run(4 * flight)
	if want := (election.Loan{Known: true}); lender.disk.Loan != want {
		t.Errorf("the loan is %+v, want it returned", lender.disk.Loan)
	}
}

// The master borrows the witness's vote to commit without its lagging slave, and then fails. The slave may lack
// commits, so it does not take over, and says why.
func TestStaleCopyWaitsForTheBorrower(t *testing.T) {
	w, borrower, lagging, _ := threeVoters(t, thirdKeepsNoCopy)
	borrower.reports(commitsLag, borrower)
	w.run(delay)

	borrower.frozen = true
	w.run(5 * down)

	lagging.wantState(heartbeat.StateSlave)
	if why := lagging.commit().Lacking; !strings.HasPrefix(why, borrower.cfg.Name+" went on alone") {
		t.Errorf("the reason is %q, want that the master went on alone", why)
	}
}

// The master a commits alone with the witness's vote, fails, and returns under a new name. It may be an older clone, so
// no instance takes over. The advice must not be to bring it back.
func TestRenamedBorrowerNeedsAnOperator(t *testing.T) {
	const sameNodeAsA, inContainer = 27, true

	w, a, b, _ := threeVoters(t, thirdKeepsNoCopy)
	a.reports(commitsLag, a)
	w.run(delay)

	a.frozen = true
	renamed := w.node(sameNodeAsA, committing(1), func(c *election.Config, st *election.State) {
		c.Name = "renamed"
		*st, _ = a.disk.Renamed(inContainer)
	})
	renamed.has(5, intactOnDisk)
	w.run(5 * down)

	for _, n := range []*node{b, renamed} {
		n.wantState(heartbeat.StateSlave)
		if why := n.commit().Lacking; !strings.HasPrefix(why, "renamed has the state of a machine") {
			t.Errorf("the reason of %s is %q, want that the renamed instance may be a clone", n.cfg.Name, why)
		}
	}
}

// The voters c and b fail in turn, and the spares d and e lag behind the master a. The second spare gets a vote only
// once the first has all committed records.
func TestVotersWaitForACopy(t *testing.T) {
	w, a, b, c := threeVoters(t, allKeepCopies)
	d, e := w.node(4, committing(4)), w.node(5, committing(5))
	d.has(1, intactOnDisk)
	e.has(1, intactOnDisk)
	w.run(2 * down)
	runWithCompleteCopiesOn := func(complete ...*node) {
		for range 4 * retries {
			a.reports(commitsKeepUp, complete...)
			w.run(delay)
		}
	}

	c.frozen = true
	runWithCompleteCopiesOn(a, b)
	b.frozen = true
	runWithCompleteCopiesOn(a)
	if spares := a.m.View(w.now).Spares; !slices.Equal(spares, []string{e.cfg.Name}) {
		t.Fatalf("the spares are %v, want %s", spares, e.cfg.Name)
	}

	runWithCompleteCopiesOn(a, d)
	if spares := a.m.View(w.now).Spares; len(spares) > 0 {
		t.Errorf("the spares are %v, want none", spares)
	}
}

// A master that has borrowed the witness's vote commits without its slave. If its machine is then reinstalled, no copy
// has those writes any more. Waiting would not help, so the slave takes over, and warns of a loss.
func TestLostBorrowerIsReported(t *testing.T) {
	// The slave's cache is asynchronous, and its copy has every write that it has acknowledged.
	w, oldMaster, successor, _ := threeVoters(t, thirdKeepsNoCopy)
	successor.step(election.LogAt{Log: successor.log.Log, Async: true, Copy: heartbeat.CopyIntact})

	// The slave is no longer in sync, so the master borrows the witness's vote.
	completeCopies := []*node{oldMaster}
	oldMaster.reports(commitsLag, completeCopies...)
	w.run(delay)

	// The master's machine dies. It returns as a witness with the same name, and with an empty state directory.
	const idWithNameOfOldMaster = 1 + 26 // The names are letters, which repeat after 26 ids.
	oldMaster.frozen = true
	w.node(idWithNameOfOldMaster, committing(oldMaster.cfg.Position), witness)

	successor.runUntil(heartbeat.StateMaster, 5*down)
	if events := successor.eventTypes(); !strings.Contains(events, "cache.maybe-lost") {
		t.Errorf("events of the successor = %q, want cache.maybe-lost among them", events)
	}
}

// A master is stopped while its slave lags, and commits need the witness's vote. It hands over only once the slave has
// caught up.
func TestBorrowerWaitsForItsSuccessor(t *testing.T) {
	handoverWait := func(c *election.Config, _ *election.State) { c.HandoverWait = 2 * down }
	w, borrower, successor, _ := threeVoters(t, thirdKeepsNoCopy, handoverWait)
	borrower.reports(commitsLag, borrower)

	borrower.step(election.Stop{})
	w.run(down)
	borrower.wantState(heartbeat.StateMaster)

	borrower.reports(commitsKeepUp, borrower, successor)
	successor.runUntil(heartbeat.StateMaster, delay)
}

// The master borrows the witness's vote, and restarts without commits by a quorum, like an early release. It would
// never return the vote, so the witness drops the loan.
func TestEarlierMasterEndsALoan(t *testing.T) {
	const sameNameAsBorrower = 27

	w, borrower, b, lender := threeVoters(t, thirdKeepsNoCopy)
	b.step(election.Drain{})
	borrower.reports(commitsLag, borrower)
	w.run(delay)

	borrower.frozen = true
	w.node(sameNameAsBorrower, quorum(2), saved(borrower.disk)).runUntil(heartbeat.StateMaster, 5*down)
	w.run(2 * delay)
	if lender.disk.Loan != (election.Loan{}) {
		t.Errorf("the loan is %+v, want none", lender.disk.Loan)
	}
}

// The peer's log grows after the election, and the winner never copies it. The winner steps down for that peer only if
// the cache is synchronous, and the peer can take over.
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
			w, oldMaster, winner, peer := threeVoters(t, allKeepCopies)
			at := func(record uint64) election.LogAt {
				return election.LogAt{Log: pos(1, record), Sync: tt.sync, Async: !tt.sync}
			}
			for _, n := range w.nodes {
				n.step(at(5))
			}
			if tt.drained {
				peer.step(election.Drain{})
			}
			w.run(2 * delay)

			// The master fails, and the winner is held while it copies.
			oldMaster.frozen, winner.holdBarrier = true, true
			winner.runUntil(heartbeat.StateOpening, 2*down)
			winner.clear()

			// The peer reports more records, and the copying ends without them.
			peer.step(at(9))
			w.run(2 * delay)
			winner.holdBarrier = false
			winner.step(election.BarrierDone{Epoch: winner.m.View(w.now).Epoch})
			w.run(2 * down)

			namesMissingRecords := func(e election.Event) bool {
				return strings.Contains(e.Detail, "may be missing here")
			}
			yielded := slices.ContainsFunc(winner.events, namesMissingRecords)
			if yielded != tt.yields || (winner.state() == heartbeat.StateMaster) == tt.yields {
				t.Errorf("state = %v, events = %q, want yielding = %v",
					winner.state(), winner.eventTypes(), tt.yields)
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
			if tt.outOfSync > 0 {
				m.p.Log = pos(7, 6) // The master has written a list without this slave.
			}
			m.live = true
			w.run(tt.outOfSync)
			m.live = false
			if took := n.runUntil(claiming, 3*down); (took > down+delay/2) != tt.waits {
				t.Errorf("claims after %v, want a wait: %v", took, tt.waits)
			}
		})
	}
}

// A single instance restarts with a synchronous log of the term 7. It warns of a possible loss, unless that term was
// the last one and ended with a graceful stop.
func TestRestartWithoutAQuorum(t *testing.T) {
	for name, tt := range map[string]struct {
		concluded bool
		lastTerm  uint64
		warns     bool
	}{
		"a graceful stop": {concluded: true, lastTerm: 7},
		"a crash":         {lastTerm: 7, warns: true},
		"a later term":    {concluded: true, lastTerm: 8, warns: true},
	} {
		t.Run(name, func(t *testing.T) {
			n := newWorld(t).node(me, saved(election.State{Reigned: tt.lastTerm, MaxEpoch: tt.lastTerm}))
			n.step(election.LogAt{Log: pos(7, 5), Sync: true, Concluded: tt.concluded})

			n.runUntil(master, 4*down)
			if n.warned() != tt.warns {
				t.Errorf("events = %q, want a warning of a loss = %v", n.eventTypes(), tt.warns)
			}
		})
	}
}

// A peer falls silent shortly before the election. The winner still lists its cache as a source (in EventBarrier),
// unless the peer's host refuses connections.
func TestNewMasterCopiesFromNoPeerThatRefuses(t *testing.T) {
	for refuses, want := range map[bool]int{false: 1, true: 0} {
		t.Run(fmt.Sprint("refuses=", refuses), func(t *testing.T) {
			w := newWorld(t)
			n, peer := w.node(me), w.slave(high)
			peer.announce(release.Own()).p.Cache = peer.addr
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

// A peer that cannot become master has 100 records more. The winner stays in the state opening as long as each round of
// copying, which ends with BarrierDone, brings records.
func TestWinnerWaitsForALongerLogOnlyWhileRecordsArrive(t *testing.T) {
	for _, brings := range []bool{true, false} {
		t.Run(fmt.Sprint("brings=", brings), func(t *testing.T) {
			w := newWorld(t)
			n := w.node(me)
			n.holdBarrier = true
			ahead := w.slave(low)
			ahead.p.Log, ahead.p.Flags = pos(7, 100), heartbeat.FlagVoter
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

// winnerThatCopies returns a node that has just won its claim, and an eligible peer whose log is far longer.
func winnerThatCopies(t *testing.T) (*node, *fake) {
	w, n := claimingNode(t)
	n.holdBarrier = true
	p := w.slave(high)
	p.p.Log = pos(1, 1000)
	n.runUntil(opening, 2*delay)
	return n, p
}

// copyFor advances the time by d, and delivers one record to the node in each heartbeat interval.
func copyFor(n *node, d time.Duration) {
	for range d / delay {
		n.step(election.LogAt{Log: pos(1, n.log.Log.N+1)})
		n.w.run(delay)
	}
}

func TestWinnerThatCopiesGivesWayOnlyToAPeerThatCanWork(t *testing.T) {
	lacksAddress := func(p *fake) {
		p.p.Traits = announce.TraitReasons
		p.p.Reasons = announce.ReasonAddress
	}

	for name, c := range map[string]struct {
		vary func(*node, *fake)
		want heartbeat.State
	}{
		"it is eligible":       {func(*node, *fake) {}, slave},
		"it is drained":        {func(_ *node, p *fake) { p.p.Flags |= heartbeat.FlagDrained }, opening},
		"it lacks its address": {func(_ *node, p *fake) { lacksAddress(p) }, opening},
		"maintenance": {
			func(n *node, _ *fake) { n.step(election.SetMaintenance{For: time.Hour, At: 1}) },
			opening,
		},
	} {
		t.Run(name, func(t *testing.T) {
			n, p := winnerThatCopies(t)
			c.vary(n, p)
			copyFor(n, down+2*delay)
			n.wantState(c.want)
		})
	}
}
