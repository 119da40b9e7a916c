package cache

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A put is committed by the ack of a present voter. The ack of any other slave in sync does not count.
func TestOnlyVotersCount(t *testing.T) {
	simulate(t, func(t *testing.T, sim *simulation) {
		master, voter, spare := sim.start("a", byQuorum), sim.start("b", byQuorum), sim.start("d", byQuorum)
		master.SetVoters(withVoters(voter))
		master.promote(1)

		master.lead(1, spare)
		put := master.pendingPut("k", "v")
		master.awaitAck(spare)
		master.wantUncommitted("only a spare has it")
		master.lead(1, voter)
		awaitResult(t, put, nil)

		// The two slaves swap their roles, and the new voter disconnects.
		swapped := withVoters(spare)
		swapped.Seq = 2
		master.SetVoters(swapped)
		spare.Release()
		await(t, "the new voter is out of sync", func() bool { return master.countEvents(EventOutOfStep) > 0 })

		put = master.pendingPut("k", "w")
		master.awaitAck(voter)
		master.wantUncommitted("only a former voter has it")
		master.lead(1, spare)
		awaitResult(t, put, nil)
	})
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
	master := openCache(t, durableIn(t.TempDir()))
	master.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1})
	master.promote(1)
	put := master.pendingPut("k", "v")
	master.disk.save(whileRunning)
	inherited := master.Pos().N
	master.Release()
	awaitResult(t, put, ErrOutcome)

	master.promote(2)
	slave := &follower{cache: master.Cache, votes: 1}
	slaveVotesUpTo := func(n uint64) (counted uint64) {
		master.withReplica(func(*replica) {
			master.followers[slave] = struct{}{}
			slave.advanceVotedRecord(n)
			master.releaseCommitted()
			counted = master.lastRecordWithQuorum(0)
			delete(master.followers, slave)
		})
		return counted
	}

	// The slave votes only for the record of the last term.
	termCommitted := master.waiting(master.AwaitTerm)
	master.disk.save(whileRunning)
	if n := slaveVotesUpTo(inherited); n != 0 || master.waiters() != 1 {
		t.Fatalf("record %d of the last term counts, and %d calls wait, want 0 and 1", n, master.waiters())
	}
	if e, ok := master.named().Get("k"); ok {
		t.Errorf("the master shows %q, which is not committed", e.Value)
	}

	// Now it votes for the records of the new term too.
	slaveVotesUpTo(master.Pos().N)
	awaitResult(t, termCommitted, nil)
	if _, ok := master.named().Get("k"); !ok {
		t.Error("the entry is committed with the new term, and still hidden")
	}
}

// The election changes the voters, borrows votes and returns them by what Commits reports.
func TestCommitsReport(t *testing.T) {
	simulate(t, func(t *testing.T, sim *simulation) {
		master, slave := sim.start("a", byQuorum), sim.start("b", byQuorum)
		master.SetVoters(withVoters(slave))
		master.promote(1)

		// Without a slave the commits lag, but nobody waits for them.
		await(t, "the copies lag", func() bool { return master.Commits().Lagging })
		if c := master.Commits(); c.Needed || c.Seq != 1 || !slices.Equal(c.Complete, []InstanceID{master.Instance()}) {
			t.Errorf("without a slave and a caller: %+v, want Seq 1, no votes needed, and only the master complete", c)
		}

		// A waiting put makes the master need votes, until the slave connects.
		put := master.pendingPut("k", "v")
		await(t, "votes are needed", func() bool { return master.Commits().Needed })
		master.lead(1, slave)
		awaitResult(t, put, nil)
		await(t, "the copies keep up", func() bool {
			c := master.Commits()
			return !c.Lagging && !c.Needed && slices.Contains(c.Complete, slave.Instance())
		})

		master.Release()
		if c := master.Commits(); c.Seq != 0 {
			t.Errorf("after the term: %+v, want nothing", c)
		}
	})
}

// A master that commits with borrowed votes may have the only copy. So a put waits for its disk, even without
// Config.Durable.
func TestLentVotesCountForTheDisk(t *testing.T) {
	a := openCache(t, keptBy(t.TempDir(), commitsInMemory))
	a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1, Lent: 1, Lendable: 1})
	a.promote(1)

	put := a.pendingPut("k", "v")
	a.disk.save(whileRunning)
	awaitResult(t, put, nil)
}

// A master borrows votes for a read, but not for AwaitSlaves. A loan keeps the other copy from taking over, so work
// that does not read the cache must not cause one.
func TestOnlyReadersBorrow(t *testing.T) {
	simulate(t, func(t *testing.T, sim *simulation) {
		a := sim.start("a", byQuorum)
		a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1})
		a.promote(1)

		if err := a.AwaitSlaves(t.Context()); !errors.Is(err, ErrNoReplica) || a.Commits().Needed {
			t.Fatalf("AwaitSlaves = %v with %+v, want ErrNoReplica and no votes needed", err, a.Commits())
		}

		read := a.waiting(a.AwaitTerm)
		await(t, "the votes are needed", func() bool { return a.Commits().Needed })
		a.SetVoters(Voters{Seq: 2, Quorum: 2, Own: 1, Lent: 1, Lendable: 1})
		awaitResult(t, read, nil)
	})
}

// A swap reports a mismatch only after the master's term is committed. Until then, the value that it has found may be a
// write of the last master that the next one lacks.
func TestSwapRefusalWaitsForTheTerm(t *testing.T) {
	a := openCache(t, byQuorum)
	a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1})
	a.promote(1)

	swap := a.waiting(func(ctx context.Context) error { return a.named().Swap(ctx, "k", []byte("old"), nil) })
	a.SetVoters(Voters{Seq: 2, Quorum: 1, Own: 1}) // The master's own vote now commits the term.
	awaitResult(t, swap, ErrChanged)
}

// A read waits for a vote that the master could borrow. If that never comes, as when the witness hangs, the read fails.
func TestReadGivesUpWithoutALoan(t *testing.T) {
	t.Parallel()
	a := start(t, "a", func(cfg *Config) {
		byQuorum(cfg)
		cfg.SocketTimeout = 5 * time.Millisecond
	})
	a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1})
	a.promote(1)

	if _, _, err := a.named().Read(t.Context(), "k"); !errors.Is(err, ErrNoReplica) {
		t.Errorf("Read = %v, want %v", err, ErrNoReplica)
	}
}

// A silent slave in sync delays a commit that has its quorum, unless it is a witness.
func TestCommitDoesNotWaitForAWitness(t *testing.T) {
	for _, witness := range []bool{true, false} {
		patient := func(cfg *Config) { byQuorum(cfg); cfg.SocketTimeout = time.Hour }
		master, slave := start(t, "a", patient), start(t, "b", patient)
		silent := start(t, "c", func(cfg *Config) { patient(cfg); cfg.Follower = witness })
		master.SetVoters(withVoters(slave, silent))
		master.promote(1)
		master.lead(1, slave, silent)

		// One slave disconnects, but still counts as in sync. The other one completes the quorum.
		silent.Release()
		master.write("v", asFinished, "k")
		master.awaitAck(slave)
		if committed := master.readCommitPoint() == master.Pos().N; committed != witness {
			t.Errorf("committed = %v, want %v, as the silent slave is a witness: %[2]v", committed, witness)
		}
	}
}

// Borrowed votes replace a slave that lags. They do not help a master whose own disk hangs.
func TestVotesAreNeededOnlyIfTheSlaveIsBehind(t *testing.T) {
	for _, ownDiskHangs := range []bool{true, false} {
		master := openCache(t, durableIn(t.TempDir()))
		master.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1})
		master.promote(1)
		master.disk.save(whileRunning)

		slave := &follower{cache: master.Cache, inSync: true, votes: 1, lastRecordVotedFor: master.Pos().N}
		master.withReplica(func(*replica) { master.followers[slave], master.slavesInSync = struct{}{}, 1 })

		// The put gets either the vote of the slave or that of the master's disk.
		master.pendingPut("k", "v")
		slave.Acked = master.Pos().N
		if ownDiskHangs {
			slave.lastRecordVotedFor = slave.Acked
		} else {
			master.disk.save(whileRunning)
		}

		// Three minutes pass.
		for range 3 {
			master.withReplica(func(*replica) {
				master.openedAt = master.openedAt.Add(-time.Minute)
				master.releaseCommitted()
			})
		}
		if got := master.Commits(); !got.Lagging || got.Needed == ownDiskHangs {
			t.Errorf("Commits = %+v, want Lagging, and Needed %v", got, !ownDiskHangs)
		}
	}
}

// Peer 1 has three streams when it gets two votes: a replaced one, an open one, and one on which it pulls the log.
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

// Commits lists a copy as complete once that has synced the beginning of the term. Each new one causes one event.
func TestCopyIsReportedOnceAsCompleteWhenItHasTheTermOnDisk(t *testing.T) {
	const noEvent, oneEvent = 0, 1
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, steppedDurable)
		f := m.connectSlave(1)
		wantComplete := func(when string, events int, complete ...InstanceID) {
			t.Helper()
			m.wantNewEvents(EventCommits, events, when)
			if got := m.Commits().Complete; !slices.Equal(got, complete) {
				t.Errorf("%s the complete copies are %v, want %v", when, got, complete)
			}
		}

		const clock, nothingSynced = 1, 0
		f.handleAck(m.Pos().N, clock, nothingSynced)
		wantComplete("before any sync", noEvent)
		m.syncDisk()
		wantComplete("after the master's sync", oneEvent, m.Instance())
		m.ackAll(f)
		wantComplete("after the slave's sync", oneEvent, m.Instance(), f.Instance)
		m.ackAll(f)
		wantComplete("after another ack", noEvent, m.Instance(), f.Instance)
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

// The master lacks its slave, so a read waits for a commit. The master notes when that stall began, and forgets it when
// the caller gives up.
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

// A master without its slave reports a lag after the timeout. It asks to borrow votes only when a caller waits too, and
// keeps asking until the slave has caught up.
func TestLagAndTheNeedForVotesAreAnnouncedOneAfterTheOther(t *testing.T) {
	const noEvent, oneEvent = 0, 1
	const lagging, notLagging, needed, notNeeded = true, false, true, false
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
		want("within the timeout", noEvent, notLagging, notNeeded)
		m.letPass(time.Nanosecond)
		want("after the timeout", oneEvent, lagging, notNeeded)

		m.SetVoters(Voters{Seq: 2, Quorum: 2, Own: 1, Lendable: 1, Slaves: steppedVoters().Slaves})
		m.takeEvents(EventCommits)
		read := m.startCall(m.AwaitTerm)
		m.letPass(0)
		want("when a caller waits", oneEvent, lagging, needed)

		read.cancel()
		read.wantResult(context.Canceled)
		m.letPass(0)
		want("when the caller has given up", noEvent, lagging, needed)

		m.slaveInSync(1)
		if got := m.Commits(); got.Lagging || got.Needed {
			t.Errorf("when the slave has caught up Commits = %+v, want neither Lagging nor Needed", got)
		}
	})
}

// A master without its slave asks to borrow votes for an uncommitted write. It does not ask if they would not help,
// because of AloneBlock or because its own disk lacks the write.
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

// The master blames its slaves for stalled commits if their votes have not advanced for a timeout, or if too few of
// them are in sync.
func TestSlavesInSyncHoldUpCommitsOnlyAfterATimeoutWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum)
		f := m.connectSlave(1)
		f.inSync = true
		wantHeldUp := func(when string, wantHeldUp bool) {
			t.Helper()
			if got := m.commitsWaitForSlaves(m.uptime()); got != wantHeldUp {
				t.Errorf("%s the slaves hold up commits: %v, want %v", when, got, wantHeldUp)
			}
		}

		m.resetCommitState()
		first := m.writeRecord().N
		m.writeRecord()
		wantHeldUp("at first", false)
		time.Sleep(steppedTimeout + 1)
		wantHeldUp("after the timeout", true)

		f.advanceVotedRecord(first)
		wantHeldUp("after some progress", false)
		f.inSync = false
		wantHeldUp("without a quorum in sync", true)
	})
}

// The master times how long one record, the probe, takes to reach a quorum. A lag begins if the probe is overdue. It
// ends when a probe arrives within the timeout, or when the slave has the whole log.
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

// AloneBlock may prevent commits for days, so reads go on once a master with enough votes has lost its slaves.
func TestAwaitTermSucceedsIfOnlyAloneBlockPreventsCommits(t *testing.T) {
	runInBubble(t, "the slaves are lost", func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum, blocking)
		m.SetVoters(alone())
		read := m.startCall(m.AwaitTerm)

		m.letPass(steppedTimeout)
		read.wantBlocked()
		m.letPass(time.Nanosecond)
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
		const clock, nothingSynced = 1, 0
		f.handleAck(m.Pos().N, clock, nothingSynced)

		m.letPass(steppedTimeout + 1)
		m.startCall(m.AwaitTerm).wantBlocked()
	})
}
