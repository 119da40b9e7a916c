package cache

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestOnlyVotersCount(t *testing.T) {
	system.MostlyWaits(t)
	a, voter, spare := start(t, "a", byQuorum), start(t, "b", byQuorum), start(t, "d", byQuorum)
	a.SetVoters(withVoters(voter))
	a.promote(1)
	a.lead(1, spare)
	put := a.pendingPut("k", "v")
	a.awaitAck(spare)
	a.wantUncommitted("only a spare has it")
	a.lead(1, voter)
	awaitResult(t, put, nil)

	v := withVoters(spare)
	v.Seq = 2
	a.SetVoters(v)
	spare.Release()
	await(t, "the new voter is out of sync", func() bool { return a.countEvents(EventOutOfStep) > 0 })
	put = a.pendingPut("k", "w")
	a.awaitAck(voter)
	a.wantUncommitted("only a former voter has it")
	a.lead(1, spare)
	awaitResult(t, put, nil)
}

// A master without slaves commits only if its own and its borrowed votes are a quorum, or its term was forced.
func TestVotesOfTheMasterAlone(t *testing.T) {
	for name, c := range map[string]struct {
		voters  Voters
		commits bool
	}{
		"no voters yet":          {Voters{}, false},
		"too few":                {Voters{Seq: 1, Quorum: 2, Own: 1}, false},
		"two votes":              {Voters{Seq: 1, Quorum: 2, Own: 2}, true},
		"a vote could be lent":   {Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1}, false},
		"a vote is lent":         {Voters{Seq: 1, Quorum: 2, Own: 1, Lent: 1, Lendable: 1}, true},
		"too few votes are lent": {Voters{Seq: 1, Quorum: 3, Own: 1, Lent: 1, Lendable: 2}, false},
		"forced":                 {Voters{Seq: 1, Quorum: 2, Own: 1, Forced: true}, true},
	} {
		t.Run(name, func(t *testing.T) {
			a := openCache(t, durableIn(t.TempDir()))
			a.SetVoters(c.voters)
			a.promote(1)

			put := a.pendingPut("k", "v") // in each case it waits for the master's disk
			a.disk.save(whileRunning)
			if c.commits {
				awaitResult(t, put, nil)
			} else {
				a.wantUncommitted("the votes are no quorum")
			}
		})
	}
}

// A master and a slave have an entry of the last term on disk. That does not commit it, until both have a record of
// the new term there too.
func TestOnlyRecordsOfTheOwnTermCommit(t *testing.T) {
	a := openCache(t, durableIn(t.TempDir()))
	a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1})
	a.promote(1)
	put := a.pendingPut("k", "v")
	a.disk.save(whileRunning)
	inherited := a.Pos().N
	a.Release()
	awaitResult(t, put, ErrOutcome)

	a.promote(2)
	slave := &follower{cache: a.Cache, votes: 1}
	keeps := func(n uint64) (counted uint64) {
		a.withReplica(func(*replica) {
			a.followers[slave] = struct{}{}
			slave.advanceVotedRecord(n)
			a.releaseCommitted()
			counted = a.lastRecordWithQuorum(0)
			delete(a.followers, slave)
		})
		return counted
	}
	term := a.waiting(a.AwaitTerm)
	a.disk.save(whileRunning)
	if n := keeps(inherited); n != 0 || a.waiters() != 1 {
		t.Fatalf("record %d of the last term counts, and %d calls wait", n, a.waiters())
	}
	if e, ok := a.named().Get("k"); ok {
		t.Errorf("the master shows %q, which is not committed", e.Value)
	}
	keeps(a.Pos().N)
	awaitResult(t, term, nil)
	if _, ok := a.named().Get("k"); !ok {
		t.Error("the entry is committed with the new term, and still hidden")
	}
}

// The election changes the voters, borrows votes and returns them by what Commits reports.
func TestCommitsReport(t *testing.T) {
	system.MostlyWaits(t)
	a, b := start(t, "a", byQuorum), start(t, "b", byQuorum)
	a.SetVoters(withVoters(b))
	a.promote(1)

	// Without a slave the commits lag, but nobody waits for them.
	await(t, "the copies lag", func() bool { return a.Commits().Lagging })
	if c := a.Commits(); c.Needed || c.Seq != 1 || !slices.Equal(c.Complete, []InstanceID{a.Instance()}) {
		t.Errorf("without a slave and a caller: %+v", c)
	}

	// A waiting put makes the master need votes, until the slave connects.
	put := a.pendingPut("k", "v")
	await(t, "votes are needed", func() bool { return a.Commits().Needed })
	a.lead(1, b)
	awaitResult(t, put, nil)
	await(t, "the copies keep up", func() bool {
		c := a.Commits()
		return !c.Lagging && !c.Needed && slices.Contains(c.Complete, b.Instance())
	})

	a.Release()
	if c := a.Commits(); c.Seq != 0 {
		t.Errorf("after the term: %+v", c)
	}
}

// Even in memory, a master that goes on alone acknowledges only what outlasts its crash.
func TestLentVotesCountForTheDisk(t *testing.T) {
	a := openCache(t, keptBy(t.TempDir(), false))
	a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1, Lent: 1, Lendable: 1})
	a.promote(1)
	put := a.pendingPut("k", "v")
	a.disk.save(whileRunning)
	awaitResult(t, put, nil)
}

// A master borrows votes for a read, but not for AwaitSlaves. A loan keeps the other copy from taking over, so work
// that does not read the cache must not cause one.
func TestOnlyReadersBorrow(t *testing.T) {
	system.MostlyWaits(t)
	a := start(t, "a", byQuorum)
	a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1})
	a.promote(1)
	if err := a.AwaitSlaves(t.Context()); !errors.Is(err, ErrNoReplica) || a.Commits().Needed {
		t.Fatalf("%v, and %+v", err, a.Commits())
	}
	read := a.waiting(a.AwaitTerm)
	await(t, "the votes are needed", func() bool { return a.Commits().Needed })
	a.SetVoters(Voters{Seq: 2, Quorum: 2, Own: 1, Lent: 1, Lendable: 1})
	awaitResult(t, read, nil)
}

// The value that a swap has found may be a write of the last master that the next one lacks.
func TestSwapRefusalWaitsForTheTerm(t *testing.T) {
	a := openCache(t, byQuorum)
	a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1})
	a.promote(1)
	swap := a.waiting(func(ctx context.Context) error { return a.named().Swap(ctx, "k", []byte("old"), nil) })
	a.SetVoters(Voters{Seq: 2, Quorum: 1, Own: 1})
	awaitResult(t, swap, ErrChanged)
}

// The borrowed votes never come, as if the witness hung.
func TestReadGivesUpWithoutALoan(t *testing.T) {
	a := start(t, "a", func(cfg *Config) {
		byQuorum(cfg)
		cfg.SocketTimeout = 5 * time.Millisecond
	})
	a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1})
	a.promote(1)
	if _, _, err := a.named().Read(t.Context(), "k"); !errors.Is(err, ErrNoReplica) {
		t.Error(err)
	}
}

// A silent slave in sync delays a commit that has its quorum, unless it is a witness.
func TestCommitDoesNotWaitForAWitness(t *testing.T) {
	for _, witness := range []bool{true, false} {
		patient := func(cfg *Config) { byQuorum(cfg); cfg.SocketTimeout = time.Hour }
		a, b := start(t, "a", patient), start(t, "b", patient)
		far := start(t, "c", func(cfg *Config) { patient(cfg); cfg.Follower = witness })
		a.SetVoters(withVoters(b, far))
		a.promote(1)
		a.lead(1, b, far)
		far.Release()
		a.write("v", asFinished, "k")
		a.awaitAck(b)
		if committed := a.readCommitPoint() == a.Pos().N; committed != witness {
			t.Errorf("witness %v: committed %v", witness, committed)
		}
	}
}

// Borrowed votes replace a slave that lags. They do not help a master whose own disk hangs.
func TestVotesAreNeededOnlyIfTheSlaveIsBehind(t *testing.T) {
	for _, ownDiskHangs := range []bool{true, false} {
		a := openCache(t, durableIn(t.TempDir()))
		a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1})
		a.promote(1)
		a.disk.save(whileRunning)

		f := &follower{cache: a.Cache, inSync: true, votes: 1, lastRecordVotedFor: a.Pos().N}
		a.withReplica(func(*replica) { a.followers[f], a.slavesInSync = struct{}{}, 1 })

		// The put gets either the vote of the slave or that of the master's disk.
		a.pendingPut("k", "v")
		if f.Acked = a.Pos().N; ownDiskHangs {
			f.lastRecordVotedFor = f.Acked
		} else {
			a.disk.save(whileRunning)
		}

		// Three minutes pass.
		for range 3 {
			a.withReplica(func(*replica) { a.openedAt = a.openedAt.Add(-time.Minute); a.releaseCommitted() })
		}
		if got := a.Commits(); !got.Lagging || got.Needed == ownDiskHangs {
			t.Errorf("its own disk hangs: %v; %+v", ownDiskHangs, got)
		}
	}
}

func TestNewVotersCountOnlyOnTheOpenStreamsOfSlaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum)
		replaced := m.connectSlave(1)
		open := m.connectSlave(1)
		puller := m.connectAs(connNewMaster, 1)

		m.SetVoters(Voters{Seq: 2, Quorum: 3, Own: 1, Slaves: map[InstanceID]int{{1}: 2}})
		if open.votes != 2 || replaced.votes != 0 || puller.votes != 0 {
			t.Errorf("the open stream has %d votes, the replaced one %d and the pull %d, want 2, 0 and 0",
				open.votes, replaced.votes, puller.votes)
		}
	})
}

func TestOnlyAMasterWithAQuorumReportsCommits(t *testing.T) {
	runInBubble(t, "no quorum", func(t *testing.T) {
		m := newSteppedMaster(t, synchronous)
		m.SetVoters(steppedVoters())
		m.takeEvents(EventCommits)

		m.slaveInSync(1)
		m.wantNewEvents(EventCommits, 0, "after a slave has caught up")
		if got := m.Commits(); got.Seq != 0 {
			t.Errorf("Commits = %+v, want nothing", got)
		}
	})

	runInBubble(t, "former master", func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum)
		m.Release()
		if got := m.Commits(); got.Seq != 0 {
			t.Errorf("Commits = %+v, want nothing", got)
		}
	})
}

func TestCopyIsReportedOnceAsCompleteWhenItHasTheTermOnDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, steppedDurable)
		f := m.connectSlave(1)
		want := func(when string, events int, complete ...InstanceID) {
			t.Helper()
			m.wantNewEvents(EventCommits, events, when)
			if got := m.Commits().Complete; !slices.Equal(got, complete) {
				t.Errorf("%s the complete copies are %v, want %v", when, got, complete)
			}
		}

		f.handleAck(m.Pos().N, 1, 0)
		want("before any sync", 0)
		m.syncDisk()
		want("after the master's sync", 1, m.Instance())
		m.ackAll(f)
		want("after the slave's sync", 1, m.Instance(), f.Instance)
		m.ackAll(f)
		want("after another ack", 0, m.Instance(), f.Instance)
	})
}

func TestAloneBlockDoesNotStopTheCommitsOfAnAsynchronousCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, func(cfg *Config) {
			cfg.Quorum = true
			cfg.WhenAlone = AloneBlock
		})
		m.SetVoters(alone())
		if m.commitPoint != m.Pos().N {
			t.Errorf("the commit point is %d, want %d", m.commitPoint, m.Pos().N)
		}
	})
}

func TestQuorumForARecordOfAnEarlierTermCountsForNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum)
		inherited := m.Pos().N
		m.Release()
		m.promote(2)

		m.connectSlave(1).advanceVotedRecord(inherited)
		if got := m.lastRecordWithQuorum(0); got != 0 {
			t.Errorf("record %d has a quorum, want none", got)
		}
	})
}

func TestCommitWaitsForAWitnessUnlessAQuorumAndAnotherSlaveReplaceIt(t *testing.T) {
	for name, c := range map[string]struct {
		config       func(*Config)
		anotherSlave bool
		commits      bool
	}{
		"quorum and another slave": {config: byQuorum, anotherSlave: true, commits: true},
		"no other slave":           {config: byQuorum},
		"no quorum":                {config: synchronous, anotherSlave: true},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, c.config)
			m.SetVoters(alone())
			witness := m.slaveInSync(2, asNonCandidate)
			if c.anotherSlave {
				m.slaveInSync(1)
			}
			m.ackAll(witness)

			n, _ := m.beginPut("k", "v")
			for f := range m.followers {
				if f != witness {
					m.ackAll(f)
				}
			}

			m.letPass(0)
			if got := m.isCommitted(n, forPut); got != c.commits {
				t.Errorf("committed without the witness = %v, want %v", got, c.commits)
			}
		})
	}
}

func TestStallCountsFromTheFirstWaitAndEndsWithTheLastOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum)
		read := m.startCall(m.AwaitTerm)
		m.letPass(0)
		began := m.uptime()

		m.letPass(steppedTimeout)
		if got := m.quorum.noCommitSince; got != began {
			t.Errorf("commits have stalled since %v, want %v", got, began)
		}

		read.cancel()
		read.wantResult(context.Canceled)
		m.letPass(0)
		if got := m.quorum.noCommitSince; got != 0 {
			t.Errorf("without a caller, commits have stalled since %v, want 0", got)
		}
	})
}

func TestLagAndTheNeedForVotesAreAnnouncedOneAfterTheOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum)
		m.takeEvents(EventCommits)
		want := func(when string, events int, lagging, needed bool) {
			t.Helper()
			m.wantNewEvents(EventCommits, events, when)
			if got := m.Commits(); got.Lagging != lagging || got.Needed != needed {
				t.Errorf("%s Commits = %+v, want Lagging %v and Needed %v", when, got, lagging, needed)
			}
		}

		m.letPass(steppedTimeout)
		want("within the timeout", 0, false, false)
		m.letPass(1)
		want("after the timeout", 1, true, false)

		m.SetVoters(Voters{Seq: 2, Quorum: 2, Own: 1, Lendable: 1, Slaves: steppedVoters().Slaves})
		m.takeEvents(EventCommits)
		read := m.startCall(m.AwaitTerm)
		m.letPass(0)
		want("when a caller waits", 1, true, true)

		read.cancel()
		read.wantResult(context.Canceled)
		m.letPass(0)
		want("when the caller has given up", 0, true, true)

		m.slaveInSync(1)
		if got := m.Commits(); got.Lagging || got.Needed {
			t.Errorf("when the slave has caught up Commits = %+v, want neither Lagging nor Needed", got)
		}
	})
}

func TestVotesAreNeededOnlyForAWriteThatMayCommitWithoutSlaves(t *testing.T) {
	put := func(m *instance) { m.beginPut("k", "v") }
	abandonPut := func(m *instance) {
		call := m.startCall(func(ctx context.Context) error { return m.named().Put(ctx, "k", nil) })
		call.cancel()
		call.wantResult(context.Canceled)
	}
	removeAbsentKey := func(m *instance) {
		m.startCall(func(ctx context.Context) error { return m.named().Remove(ctx, "k") })
	}

	for name, c := range map[string]struct {
		config func(*Config)
		write  func(*instance)
		want   bool
	}{
		"a put":                          {write: put, want: true},
		"a put that is still hidden":     {write: abandonPut, want: true},
		"a removal that hides nothing":   {write: removeAbsentKey, want: true},
		"a put that has to block":        {config: blocking, write: put},
		"a put before the master's sync": {config: steppedDurable, write: put},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, byQuorum, c.config)
			c.write(m)

			m.letPass(steppedTimeout + 1)
			if got := m.Commits(); !got.Lagging || got.Needed != c.want {
				t.Errorf("Commits = %+v, want Lagging, and Needed %v", got, c.want)
			}
		})
	}
}

func TestSlavesInSyncHoldUpCommitsOnlyAfterATimeoutWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum)
		f := m.connectSlave(1)
		f.inSync = true
		want := func(when string, want bool) {
			t.Helper()
			if got := m.commitsWaitForSlaves(m.uptime()); got != want {
				t.Errorf("%s the slaves hold up commits: %v, want %v", when, got, want)
			}
		}

		m.resetCommitState()
		first := m.writeRecord().N
		m.writeRecord()
		want("at first", false)
		time.Sleep(steppedTimeout + 1)
		want("after the timeout", true)

		f.advanceVotedRecord(first)
		want("after some progress", false)
		f.inSync = false
		want("without a quorum in sync", true)
	})
}

func TestLagBeginsWithASlowRecordAndEndsWithAQuickOne(t *testing.T) {
	const probe, wholeLog = 1, 2
	const slow = slowDiskFactor*steppedTimeout + 1

	for name, c := range map[string]struct {
		lagged, outOfSync bool
		stored            uint64 // how many of two new records the slave has stored
		after             time.Duration
		want              bool
	}{
		"a slave in sync has more time":   {after: slow - 1},
		"a slave in sync is too slow":     {after: slow, want: true},
		"a slave out of sync is too slow": {outOfSync: true, after: steppedTimeout + 1, want: true},
		"a slow record has arrived":       {stored: probe, after: slow},
		"a lag lasts without progress":    {lagged: true, want: true},
		"a lag lasts after a slow record": {lagged: true, stored: probe, after: steppedTimeout + 1, want: true},
		"a lag ends with a quick record":  {lagged: true, stored: probe, after: steppedTimeout},
		"a lag ends with the whole log":   {lagged: true, stored: wholeLog, after: slow},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, byQuorum)
			f := m.slaveInSync(1)
			f.inSync = !c.outOfSync
			m.quorum.lagging = c.lagged
			m.quorum.lagProbeRecord = m.writeRecord().N
			m.writeRecord()

			f.advanceVotedRecord(f.Acked + c.stored)
			if got := m.slavesLag(m.uptime() + c.after); got != c.want {
				t.Errorf("the slaves lag: %v, want %v", got, c.want)
			}
		})
	}
}

func TestAwaitTermWaitsOnlyOnASynchronousMasterWithAQuorum(t *testing.T) {
	runInBubble(t, "no quorum", func(t *testing.T) {
		m := newSteppedMaster(t, blocking)
		m.startCall(m.AwaitTerm).wantResult(nil)
	})

	runInBubble(t, "asynchronous", func(t *testing.T) {
		m := newSteppedMaster(t, func(cfg *Config) { cfg.Quorum = true })
		m.startCall(m.AwaitTerm).wantResult(nil)
	})

	runInBubble(t, "slave", func(t *testing.T) {
		m := newSteppedCache(t, byQuorum)
		m.startCall(m.AwaitTerm).wantResult(nil)
	})
}

func TestAwaitTermFailsWhenTheTermOrTheLeaseEnds(t *testing.T) {
	runInBubble(t, "term", func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum)
		read := m.startCall(m.AwaitTerm)
		read.wantBlocked()
		m.Release()
		read.wantResult(ErrNotMaster)
	})

	runInBubble(t, "lease", func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum, withLeaseOfAnHour)
		m.slaveInSync(1)
		m.startCall(m.AwaitTerm).wantResult(nil)
		time.Sleep(time.Hour)
		m.startCall(m.AwaitTerm).wantResult(ErrNotMaster)
	})
}

func TestReadWaitsForLentVotesOnlyIfTheyCanCommit(t *testing.T) {
	for name, c := range map[string]struct {
		config func(*Config)
		voters Voters
		want   bool
	}{
		"enough can be lent":  {voters: Voters{Quorum: 2, Own: 1, Lendable: 1}, want: true},
		"too few can be lent": {voters: Voters{Quorum: 3, Own: 1, Lendable: 1}},
		"none can be lent":    {voters: Voters{Quorum: 1, Own: 1}},
		"puts have to block":  {config: blocking, voters: Voters{Quorum: 2, Own: 1, Lendable: 1}},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, byQuorum, c.config)
			m.SetVoters(c.voters)
			if got := m.expectsLentVotes(m.uptime()); got != c.want {
				t.Errorf("the read waits for lent votes: %v, want %v", got, c.want)
			}
		})
	}
}

func TestAwaitTermSucceedsIfOnlyAloneBlockPreventsCommits(t *testing.T) {
	runInBubble(t, "the slaves are lost", func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum, blocking)
		m.SetVoters(alone())
		read := m.startCall(m.AwaitTerm)

		m.letPass(steppedTimeout)
		read.wantBlocked()
		m.letPass(1)
		read.wantResult(nil)
	})

	runInBubble(t, "the votes are missing too", func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum, blocking)
		m.letPass(steppedTimeout + 1)
		m.startCall(m.AwaitTerm).wantResult(ErrNoReplica)
	})

	runInBubble(t, "a slave is in sync", func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum, blocking)
		f := m.connectSlave(1)
		f.handleAck(m.Pos().N, 1, 0)

		m.letPass(steppedTimeout + 1)
		m.startCall(m.AwaitTerm).wantBlocked()
	})
}
