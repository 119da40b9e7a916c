package cache

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// Without a slave in sync, Config.WhenAlone decides whether a synchronous put returns or waits. Flush fails in both
// cases.
func TestPutsWithNoSlaveInStep(t *testing.T) {
	system.MostlyWaits(t)
	for _, tt := range []struct {
		name   string
		change func(*Config)
		waits  bool
		limit  time.Duration
	}{
		{"allow", synchronous, false, time.Minute},
		{"block", func(cfg *Config) { synchronous(cfg); cfg.WhenAlone = AloneBlock }, true, 300 * time.Millisecond},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := start(t, "a", tt.change)
			a.promote(1)

			ctx, cancel := context.WithTimeout(t.Context(), tt.limit)
			defer cancel()
			err := a.named().Put(ctx, "k", nil)
			if waited := errors.Is(err, context.DeadlineExceeded); waited != tt.waits || !tt.waits && err != nil {
				t.Fatalf("Put = %v, want a timeout: %v, and no other error", err, tt.waits)
			}

			await(t, "the event", func() bool { return a.countEvents(EventAlone) == 1 })
			if err := a.Flush(t.Context()); !errors.Is(err, ErrNoReplica) {
				t.Fatalf("Flush = %v, want %v", err, ErrNoReplica)
			}
		})
	}
}

// A caller that retries a refused fence until its deadline has to learn the cause from the last try too.
func TestRefusedFenceNamesItsCauseAfterTheDeadline(t *testing.T) {
	a := start(t, "a", synchronous)
	a.promote(1)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	for range 50 { // A select chooses at random among the cases that are ready.
		if err := a.Flush(ctx); !errors.Is(err, ErrNoReplica) {
			t.Fatalf("Flush = %v, want %v", err, ErrNoReplica)
		}
	}
}

// The removal of a missing key waits for a commit too. An earlier removal may be uncommitted, and if that were lost,
// the entry would return.
func TestRemoveOfTheAbsent(t *testing.T) {
	master, slave := start(t, "a", blocking), start(t, "b", blocking)
	master.promote(1)
	slave.Follow(master.term(1), master.Addr())
	if err := master.named().Put(t.Context(), "k", nil); err != nil {
		t.Fatal(err)
	}

	// The slave applies no records while its lock is held.
	slave.mu.Lock()
	for _, which := range []string{"first", "second"} {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		if err := master.named().Remove(ctx, "k"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the %s removal, which no slave knows of: %v", which, err)
		}
		if err := master.named().DropOrphan(ctx, "k"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("orphans dropped, which no slave knows of: %v", err)
		}
		cancel()
	}
	slave.mu.Unlock()

	// Such a removal is logged, unless no entry can have its key.
	at := master.Pos()
	for key, records := range map[string]uint64{"k": 1, "": 0, strings.Repeat("k", MaxKey+1): 0} {
		t.Run(fmt.Sprintf("a key of %d bytes", len(key)), func(t *testing.T) {
			if err := master.named().Remove(t.Context(), key); err != nil {
				t.Errorf("key of %d bytes: %v", len(key), err)
			}
			// This key is too long for the length field of a record.
			if err := master.named().DropOrphan(t.Context(), key+strings.Repeat("k", 1<<16)); err != nil {
				t.Errorf("orphans of a long key: %v", err)
			}
			if wrote := master.Pos().N - at.N; wrote != records {
				t.Errorf("key of %d bytes: %d records, want %d", len(key), wrote, records)
			}
			at = master.Pos()
		})
	}
}

// With MinInStep set to 2, a put returns only when two slaves have it.
func TestMinInStep(t *testing.T) {
	two := func(cfg *Config) { synchronous(cfg); cfg.WhenAlone, cfg.MinInStep = AloneBlock, 2 }
	a, b, c := start(t, "a", two), start(t, "b", two), start(t, "c", two)
	a.promote(1)
	b.Follow(a.term(1), a.Addr())
	await(t, "b in sync", func() bool { return a.countEvents(EventInStep) == 1 })

	done := make(chan error, 1)
	go func() { done <- a.named().Put(t.Context(), "k", nil) }()
	await(t, "the put at b", func() bool { _, ok := b.named().Get("k"); return ok })
	select {
	case err := <-done:
		t.Fatalf("returned with one copy: %v", err)
	default:
	}

	c.Follow(a.term(1), a.Addr())
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if _, ok := c.named().Get("k"); !ok {
		t.Fatal("c does not hold it")
	}
}

// One of two slaves stops. Synchronous puts go on with the other one, which receives the new list of the slaves in
// sync.
func TestASlaveThatIsLostIsLeftOut(t *testing.T) {
	simulate(t, func(t *testing.T, sim *simulation) {
		master := sim.start("a", synchronous)
		lost, remaining := sim.start("b", synchronous), sim.start("c", synchronous)
		master.promote(1)
		lost.Follow(master.term(1), master.Addr())
		remaining.Follow(master.term(1), master.Addr())
		await(t, "both in sync", func() bool { return master.countEvents(EventInStep) == 2 })

		lost.stop()
		master.put("k", "v")
		if _, ok := remaining.named().Get("k"); !ok {
			t.Fatal("the remaining slave lacks an acknowledged put")
		}

		await(t, "the lost slave is out of sync", func() bool { return master.countEvents(EventOutOfStep) == 1 })
		master.put("l", "v")
		await(t, "the remaining slave has the new list", func() bool {
			_, sync, sureUntil := remaining.Standing()
			return sync && sureUntil > remaining.cfg.Now()
		})

		remaining.withReplica(func(r *replica) {
			if len(r.inSync) != 1 || r.inSync[0] != remaining.Instance() {
				t.Fatalf("slaves in sync = %v, want only the remaining one", r.inSync)
			}
		})

		if _, _, sureUntil := master.Standing(); sureUntil != 0 {
			t.Fatal("a master is surely in sync with itself")
		}
	})
}

// A deposed master's waiting puts fail, they do not hang.
func TestADeposedMastersPutsFail(t *testing.T) {
	block := func(cfg *Config) { synchronous(cfg); cfg.WhenAlone = AloneBlock }
	master, successor := start(t, "a", block), start(t, "b", block)
	master.promote(1)

	done := make(chan error, 1)
	go func() { done <- master.named().Put(t.Context(), "k", nil) }()
	await(t, "the put waits", func() bool { return master.Pos().N > 2 })

	master.Follow(successor.term(2), successor.Addr())
	if err := <-done; !errors.Is(err, ErrNotMaster) {
		t.Fatalf("Put = %v, want %v", err, ErrNotMaster)
	}
}

// At MaxInFlight an entry in flight can be rewritten, but a new one waits until another is finished.
func TestInFlightHasItsOwnBound(t *testing.T) {
	a := start(t, "a", func(cfg *Config) {
		cfg.MaxInFlight = 1
		cfg.Caches = []Spec{{Name: DefaultName, MaxEntries: 1, Eternal: true}}
	})
	a.promote(1)

	n := a.named()
	if err := n.PutInFlight(t.Context(), "one", nil); err != nil {
		t.Fatal(err)
	}
	if err := n.PutInFlight(t.Context(), "one", []byte("again")); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := n.PutInFlight(ctx, "two", nil); !errors.Is(err, ErrFull) || !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("PutInFlight of a second key = %v, want ErrFull after the deadline", err)
	}

	done := make(chan error, 1)
	go func() { done <- n.PutInFlight(t.Context(), "two", nil) }()
	if err := n.Put(t.Context(), "one", []byte("done")); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

// Puts whose callers gave up leave no commit groups behind, even if one of the two required slaves has acknowledged
// them.
func TestPutsThatTimedOutLeaveNothing(t *testing.T) {
	a := start(t, "a", func(cfg *Config) { synchronous(cfg); cfg.WhenAlone, cfg.MinInStep = AloneBlock, 2 })
	b := start(t, "b", synchronous)
	a.promote(1)
	b.Follow(a.term(1), a.Addr())
	await(t, "b in sync", func() bool { return a.countEvents(EventInStep) == 1 })

	over, cancel := context.WithCancel(t.Context())
	cancel()
	for range 100 {
		if err := a.named().Put(over, "k", nil); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		await(t, "b to hold it", func() bool { return b.Pos() == a.Pos() })
	}

	a.withReplica(func(*replica) {
		if len(a.putGroups) != 0 {
			t.Errorf("nobody waits, and %d groups are kept", len(a.putGroups))
		}
	})
}

// Without a slave in sync no ack will come, so only watchSlaves can notice that the put needs lent votes.
func TestWaitingPutWakesTheWatcherOnlyWithoutSlaves(t *testing.T) {
	for slavesInSync, want := range []bool{true, false} {
		c := openCache(t).Cache
		c.slavesInSync = slavesInSync
		c.joinCommitGroup(1)
		if woken := len(c.wakeSlaveWatcher) > 0; woken != want {
			t.Errorf("with %d slaves in sync the watcher was woken: %v, want %v", slavesInSync, woken, want)
		}
	}
}

// A master that was frozen wakes up after its lease. Its slaves have gone over to
// another master, so nobody is in sync and no put would wait. None is acknowledged,
// neither the one that was under way nor a new one.
func TestNoPutIsAcknowledgedAfterTheLease(t *testing.T) {
	var leaseEnd atomic.Int64
	leaseEnd.Store(int64(boottime.Now() + time.Hour))
	master := start(t, "a", func(cfg *Config) {
		synchronous(cfg)
		cfg.SocketTimeout = 2 * time.Second // A silent slave stays in sync for this long.
		cfg.Lease = func() time.Duration { return time.Duration(leaseEnd.Load()) }
	})
	slave := start(t, "b", synchronous)
	master.promote(1)
	slave.Follow(master.term(1), master.Addr())
	await(t, "the slave is in sync", func() bool { return master.countEvents(EventInStep) == 1 })
	master.put("before", "v")

	slave.mu.Lock() // so that it acknowledges nothing
	put := make(chan error, 1)
	go func() { put <- master.named().Put(t.Context(), "under way", nil) }()
	await(t, "the put to wait", func() (waits bool) {
		master.withReplica(func(*replica) { waits = len(master.putGroups) > 0 })
		return waits
	})

	// The lease ends. The master checks it at most once in a millisecond.
	ended := master.now()
	leaseEnd.Store(int64(boottime.Now()))
	await(t, "the next look at the lease", func() bool { return master.now() > ended })

	// The slave drops out of sync, so the put has nothing left to wait for.
	master.mu.Lock()
	for f := range master.followers {
		master.removeInSync(f, "it follows another master")
	}
	master.mu.Unlock()
	slave.mu.Unlock()
	if err := <-put; !errors.Is(err, ErrNotMaster) || !errors.Is(err, ErrOutcome) {
		t.Errorf("the put that was under way = %v, want ErrNotMaster and ErrOutcome", err)
	}

	for name, write := range map[string]func() error{
		"put":         func() error { return master.named().Put(t.Context(), "late", nil) },
		"in flight":   func() error { return master.named().PutInFlight(t.Context(), "late", nil) },
		"remove":      func() error { return master.named().Remove(t.Context(), "before") },
		"drop orphan": func() error { return master.named().DropOrphan(t.Context(), "before") },
	} {
		t.Run(name, func(t *testing.T) {
			if err := write(); !errors.Is(err, ErrNotMaster) {
				t.Errorf("%s after the lease = %v, want ErrNotMaster", name, err)
			}
		})
	}
	if _, ok := master.named().Get("late"); ok {
		t.Error("a put was refused and written all the same")
	}
}

// startHeld starts a call of Held.
func (i *instance) startHeld(at Pos) steppedCall {
	return i.startCall(func(ctx context.Context) error { return i.Held(ctx, at) })
}

// A Flush without a slave fails with ErrNoReplica. The expired lease does not turn that into ErrNotMaster.
func TestFailedFenceKeepsItsErrorAfterTheLeaseHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, withLeaseOfAnHour)
		time.Sleep(time.Hour)
		m.startCall(m.Flush).wantResult(ErrNoReplica)
	})
}

func TestCommitGroupIsDroppedWithItsLastCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, blocking)
		put := func(ctx context.Context) error { return m.named().Put(ctx, "k", nil) }
		calls := []steppedCall{m.startCall(put), m.startCall(put)}

		for i, want := range []int{1, 0} {
			calls[i].cancel()
			calls[i].wantResult(context.Canceled)
			if got := len(m.putGroups); got != want {
				t.Errorf("after %d callers have given up, %d groups remain, want %d", i+1, got, want)
			}
		}
	})
}

func TestCommitGroupStaysOpenUntilItsLastPutIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, blocking)
		first, group := m.beginPut("k", "first")
		m.beginPut("k", "second")

		m.closeCommitGroup(first)
		if _, next := m.beginPut("k", "third"); next != group {
			t.Error("the third put has a new group, although the second one is not sent")
		}
	})
}

func TestOnlyTheFirstCommitGroupWakesTheWatcherOfTheSlaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, blocking)
		for group, want := range []bool{true, false} {
			n, _ := m.beginPut("k", "v")
			m.closeCommitGroup(n)
			if got := m.takeSignal(m.wakeSlaveWatcher); got != want {
				t.Errorf("group %d has woken the watcher: %v, want %v", group, got, want)
			}
		}
	})
}

func TestPutAsksForVotesAtOnceIfTheSlavesLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum)
		m.slaveInSync(2) // This slave has no vote.
		m.letPass(steppedTimeout + 1)

		m.beginPut("k", "v")
		if got := m.Commits(); !got.Needed {
			t.Errorf("Commits = %+v, want Needed", got)
		}
	})
}

// Updating the state of the commits is slow, so a caller does it only if no ack may come.
func TestPutLeavesTheCommitStateToTheAckWhileTheSlavesKeepUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum)
		m.slaveInSync(1)

		m.beginPut("k", "v")
		if got := m.quorum.noCommitSince; got != 0 {
			t.Errorf("commits have stalled since %v, want 0", got)
		}
	})
}

// A call of Held wakes the goroutine that drops silent slaves. It need not if a synchronous master with a quorum can
// expect the next ack in time.
func TestFenceWakesTheWatcherUnlessTheSlavesKeepUp(t *testing.T) {
	lendVote := func(m *instance, f *follower) {
		m.removeInSync(f, "it does not answer")
		m.SetVoters(Voters{Seq: 2, Quorum: 2, Own: 1, Lendable: 1})
	}
	lag := func(m *instance, _ *follower) { m.quorum.lagging = true }

	for name, c := range map[string]struct {
		config func(*Config)
		change func(*instance, *follower)
		want   bool
	}{
		"they keep up":    {config: byQuorum},
		"they lag":        {config: byQuorum, change: lag, want: true},
		"none is in sync": {config: byQuorum, change: lendVote, want: true},
		"no quorum":       {config: synchronous, want: true},
		"asynchronous":    {config: func(cfg *Config) { cfg.Quorum = true }, want: true},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, c.config)
			f := m.slaveInSync(1)
			if c.change != nil {
				c.change(m, f)
			}
			m.takeSignal(m.wakeSlaveWatcher)

			m.startHeld(m.writeRecord()).wantBlocked()
			if got := m.takeSignal(m.wakeSlaveWatcher); got != c.want {
				t.Errorf("the watcher was woken: %v, want %v", got, c.want)
			}
		})
	}
}

func TestFormerMasterCommitsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, synchronous)
		m.slaveInSync(1)
		m.beginPut("k", "v")
		m.Release()

		m.releaseCommitted()
		m.wantUncommitted("the term has ended before any ack")
	})
}

func TestHeldRejectsAPositionOfAnotherEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		at := m.writeRecord()
		m.slaveInSync(1)

		m.startHeld(at).wantResult(nil)
		m.startHeld(Pos{Epoch: at.Epoch + 1, N: at.N}).wantResult(ErrOutcome)
	})
}

func TestHeldAfterTheShutdownSaysThatTheCacheIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedCache(t)
		m.closed = true
		m.startHeld(Pos{Epoch: 1, N: 1}).wantResult(ErrClosed)
	})
}

func TestFlushFailsAtOnceIfTheSlavesInSyncHaveNoVotes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum)
		m.slaveInSync(2) // Only slave 1 has a vote.
		m.startCall(m.Flush).wantResult(ErrNoReplica)
	})
}

func TestFlushWithoutAQuorumNeedsOnlyTheAcksOfTheSlavesInSync(t *testing.T) {
	for name, change := range map[string]func(*instance){
		"the disk has not synced": (*instance).attachDisk,
		"puts need two slaves":    func(m *instance) { m.rule.slavesNeeded = 2 },
		"the votes are too few":   func(m *instance) { m.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1}) },
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, blocking)
			change(m)
			f := m.slaveInSync(1)
			m.writeRecord()

			flush := m.startCall(m.Flush)
			flush.wantBlocked()
			m.ackAll(f)
			flush.wantResult(nil)
		})
	}
}

func TestLossOfTheLastSlaveFailsAFlushAndLeavesHeldOrAloneToTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, synchronous)
		m.attachDisk()
		f := m.slaveInSync(1)
		at := m.writeRecord()
		wantDiskWoken := func(when string, want bool) {
			t.Helper()
			if got := m.takeSignal(m.disk.wake); got != want {
				t.Errorf("%s the disk's writer was woken: %v, want %v", when, got, want)
			}
		}

		flush := m.startCall(m.Flush)
		held := m.startCall(func(ctx context.Context) error { return m.HeldOrAlone(ctx, at) })
		wantDiskWoken("with a slave", false)

		m.withReplica(func(*replica) { m.removeInSync(f, "it does not answer") })
		flush.wantResult(ErrNoReplica)
		held.wantBlocked()
		wantDiskWoken("without a slave", true)

		m.syncDisk()
		held.wantResult(nil)
		wantDiskWoken("without a caller", false)
	})
}

func TestAckedWaitsForTheNamedSlaveUntilItsContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		named := m.slaveInSync(1)
		other := m.slaveInSync(2)
		at := m.writeRecord()
		acked := func(ctx context.Context) error { return m.Acked(ctx, named.Instance, at.N) }
		patient := m.startCall(acked)
		impatient := m.startCall(acked)

		m.ackAll(other)
		patient.wantBlocked()
		impatient.cancel()
		impatient.wantResult(context.Canceled)

		m.ackAll(named)
		patient.wantResult(nil)
	})
}

// Held waits for a slave's copy of a record, also in a cache whose puts do not wait.
func TestHeld(t *testing.T) {
	system.Test(t)
	for name, option := range map[string]func(*Config){
		"asynchronous": func(cfg *Config) { cfg.SocketTimeout = 200 * time.Millisecond },
		"synchronous":  synchronous,
		"blocking":     blocking,
	} {
		t.Run(name, func(t *testing.T) {
			t.Run("no slave", func(t *testing.T) { heldFailsWithoutASlave(t, option) })
			t.Run("a slow slave", func(t *testing.T) { heldWaitsForASlowSlave(t, option) })
			t.Run("a silent slave", func(t *testing.T) { heldGivesUpOnASilentSlave(t, option) })
			t.Run("a deposed master", func(t *testing.T) { heldEndsWithTheTerm(t, option) })
			t.Run("an earlier term", func(t *testing.T) { heldRejectsAnEarlierTerm(t, option) })
		})
	}
}

func heldFailsWithoutASlave(t *testing.T, option func(*Config)) {
	master := start(t, "a", option)
	master.promote(1)
	wantCallResult(t, "Held", master.Held(t.Context(), master.Pos()), ErrNoReplica)
}

func heldWaitsForASlowSlave(t *testing.T, option func(*Config)) {
	master, slave, resume := startWithPausedSlave(t, option)
	written, result := master.pendingHeld()

	resume()
	awaitResult(t, result, nil)
	if at := slave.Pos(); at.Less(written) {
		t.Errorf("after Held the slave is at %v, want at least %v", at, written)
	}
}

func heldGivesUpOnASilentSlave(t *testing.T, option func(*Config)) {
	master, _, resume := startWithPausedSlave(t, option)
	began := time.Now()
	_, result := master.pendingHeld()
	awaitResult(t, result, ErrNoReplica)

	// A silent slave gets 3 s only while no call waits for it.
	if took := time.Since(began); took > 2*time.Second {
		t.Errorf("Held took %v, want about the socket timeout of %v", took, master.cfg.SocketTimeout)
	}

	resume()
	await(t, "the slave is in sync again", func() bool { return master.countEvents(EventInStep) == 2 })
}

func heldEndsWithTheTerm(t *testing.T, option func(*Config)) {
	master, slave, _ := startWithPausedSlave(t, option)
	_, result := master.pendingHeld()

	master.Follow(slave.term(2), slave.Addr())
	if err := <-result; !errors.Is(err, ErrNotMaster) || !errors.Is(err, ErrOutcome) {
		t.Errorf("Held = %v, want both %v and %v", err, ErrNotMaster, ErrOutcome)
	}
}

func heldRejectsAnEarlierTerm(t *testing.T, option func(*Config)) {
	master, slave, resume := startWithPausedSlave(t, option)
	resume()
	written := master.writeRecord()
	wantCallResult(t, "Held in the record's term", master.Held(t.Context(), written), nil)

	master.Follow(slave.term(2), slave.Addr())
	master.promote(3)

	cutOff := Pos{Epoch: 1, N: master.Pos().N + 100}
	wantCallResult(t, "Held for a record that is still in the log", master.Held(t.Context(), written), ErrNotMaster)
	wantCallResult(t, "Held for a record that was cut off the log", master.Held(t.Context(), cutOff), ErrNotMaster)
}

// startWithPausedSlave runs a master and a slave in sync. The slave applies no records until resume is called.
func startWithPausedSlave(t *testing.T, option func(*Config)) (master, slave *instance, resume func()) {
	t.Helper()
	master = start(t, "a", option)
	slave = start(t, "b", option)
	master.promote(1)
	master.lead(1, slave)

	slave.mu.Lock()
	resume = sync.OnceFunc(slave.mu.Unlock)
	t.Cleanup(resume)
	return master, slave, resume
}

// pendingHeld writes a record, and returns when a call of Held waits for it. The channel delivers the call's result.
func (i *instance) pendingHeld() (Pos, <-chan error) {
	i.t.Helper()
	at := i.writeRecord()
	return at, i.waiting(func(ctx context.Context) error { return i.Held(ctx, at) })
}

func TestWriteDoesNotWaitForRoom(t *testing.T) {
	a := start(t, "a", func(cfg *Config) { cfg.MaxInFlight = 1 })
	a.promote(1)
	n := a.named()

	// The writes build on each other. Only one entry may be in flight.
	for _, tt := range []struct {
		key      string
		inFlight bool
		want     error
	}{
		{"one", asInFlight, nil},
		{"two", asInFlight, ErrFull},
		{"one", asInFlight, nil},
		{"two", asFinished, nil},
		{"one", asFinished, nil},
		{"two", asInFlight, nil},
	} {
		at, err := n.Write(t.Context(), tt.key, nil, tt.inFlight)
		if !errors.Is(err, tt.want) || (err == nil) != (at == a.Pos()) {
			t.Fatalf("%s, in flight %v: at %v, %v, want %v", tt.key, tt.inFlight, at, err, tt.want)
		}
	}
}

// While an ack is outstanding, the master delays a small frame, but sends it after maxBatchDelay. It sends a large
// frame at once.
func TestALittleIsHeldBackAndALotIsNot(t *testing.T) {
	a, slave := start(t, "a", nil), start(t, "b", nil)
	a.promote(1)
	slave.Follow(a.term(1), a.Addr())
	await(t, "in sync", func() bool { return a.countEvents(EventInStep) == 1 })
	await(t, "all acknowledged", func() bool { return a.Flush(t.Context()) == nil })

	sent := func() (n uint64) {
		a.mu.Lock()
		defer a.mu.Unlock()
		for f := range a.followers {
			n = f.cursor.LastRead()
		}
		return n
	}

	// The slave sends no acks while its lock is held.
	slave.mu.Lock()
	defer slave.mu.Unlock()
	a.put("k", "v")
	await(t, "the first", func() bool { return sent() == a.Pos().N })
	a.put("k", "v")
	await(t, "the second, late", func() bool { return sent() == a.Pos().N })

	// From outside, a frame that is sent at once looks like one that the timer has released. So the test calls
	// nextFrame itself.
	a.mu.Lock()
	for f := range a.followers {
		a.local.log.Append(&oplog.Record{Op: oplog.OpPut, Key: []byte("k"), Value: make([]byte, 2*batchBytes)})
		if f.nextFrame(noPingDue, letBatchFill).kind == 0 {
			t.Error("more than batchBytes is held back")
		}

		// The first record is too small to be sent, and the second fills the batch.
		for i, want := range []bool{false, true} {
			a.local.log.Append(&oplog.Record{Op: oplog.OpPut, Key: []byte("k"), Value: make([]byte, i*batchBytes)})
			sent := f.nextFrame(noPingDue, letBatchFill).kind != 0
			if sent != want {
				t.Errorf("%d bytes: sent %v, want %v", a.local.log.AppendedBytes()-f.cursor.BytesRead(), sent, want)
			}
			if !sent && f.wakeAtBytes <= a.local.log.AppendedBytes() {
				t.Errorf("it sleeps until %d, which is reached at %d", f.wakeAtBytes, a.local.log.AppendedBytes())
			}
		}
	}
	a.mu.Unlock()
}

// A sender that has waited for an ack wakes up for the next put. If it slept until the next ping, which takes 15 s
// here, the puts would miss their deadline.
func TestPutsAfterAnAckAreSentAtOnce(t *testing.T) {
	minute := func(cfg *Config) { synchronous(cfg); cfg.SocketTimeout = time.Minute }
	master, slave := start(t, "a", minute), start(t, "b", minute)
	master.promote(1)
	slave.Follow(master.term(1), master.Addr())
	await(t, "in sync", func() bool { return master.countEvents(EventInStep) == 1 })

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	for i := range 200 {
		if err := master.named().Put(ctx, "k", nil); err != nil {
			t.Fatalf("put %d: %v", i, err)
		}
	}
}

// TestHoldWithoutSlaves shows what Held, HeldOrAlone and Flush do on a master that has no slave in sync.
func TestHoldWithoutSlaves(t *testing.T) {
	const (
		refused = "fails with ErrNoReplica"
		atOnce  = "returns at once"
		onDisk  = "waits for the master's disk"
		onLoan  = "waits for a loan"
	)

	two := Voters{Seq: 1, Quorum: 2, Own: 1}
	lendable := Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1}
	lent := Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1, Lent: 1}
	forced := Voters{Seq: 1, Quorum: 2, Own: 1, Forced: true}
	for name, c := range map[string]struct {
		voters            Voters // zero: no quorum
		block, noDisk     bool
		held, heldOrAlone string
	}{
		"no quorum":              {held: refused, heldOrAlone: onDisk},
		"no quorum, no disk":     {noDisk: true, held: refused, heldOrAlone: refused},
		"no quorum, block":       {block: true, held: refused, heldOrAlone: refused},
		"too few votes":          {voters: two, held: refused, heldOrAlone: refused},
		"enough votes":           {voters: alone(), held: onDisk, heldOrAlone: onDisk},
		"enough votes, no disk":  {voters: alone(), noDisk: true, held: atOnce, heldOrAlone: atOnce},
		"enough votes, block":    {voters: alone(), block: true, held: refused, heldOrAlone: refused},
		"a vote is lent":         {voters: lent, held: onDisk, heldOrAlone: onDisk},
		"a vote can be borrowed": {voters: lendable, held: onLoan, heldOrAlone: onLoan},
		"block never borrows":    {voters: lendable, block: true, held: refused, heldOrAlone: refused},
		"forced":                 {voters: forced, held: onDisk, heldOrAlone: onDisk},
	} {
		t.Run(name, func(t *testing.T) {
			a := openCache(t, func(cfg *Config) {
				cfg.Quorum = c.voters.Seq > 0
				if !c.noDisk {
					cfg.Dir = t.TempDir()
				}
				if c.block {
					cfg.WhenAlone = AloneBlock
				}
			})
			a.promote(1)

			try := func(name string, hold func(context.Context, Pos) error, want string) {
				a.SetVoters(c.voters)
				at := a.writeRecord()
				call := func(ctx context.Context) error { return hold(ctx, at) }
				if want == refused || want == atOnce {
					err := call(t.Context())
					if want == atOnce && err != nil || want == refused && !errors.Is(err, ErrNoReplica) {
						t.Errorf("%s returned %v, want that it %s", name, err, want)
					}
					return
				}

				done := a.waiting(call)
				a.disk.save(whileRunning)
				if want == onLoan {
					if a.waiters() != 1 {
						t.Errorf("%s has returned before the loan", name)
					}
					a.SetVoters(lent)
				}
				awaitResult(t, done, nil)
			}

			try("Held", a.Held, c.held)
			try("HeldOrAlone", a.HeldOrAlone, c.heldOrAlone)
			try("Flush", func(ctx context.Context, _ Pos) error { return a.Flush(ctx) }, refused)
		})
	}
}

// In an asynchronous cache only a fence makes the master borrow votes.
func TestHeldNeedsALoan(t *testing.T) {
	simulate(t, func(t *testing.T, sim *simulation) {
		a := sim.start("a", func(cfg *Config) {
			cfg.Quorum = true
			cfg.SocketTimeout = 20 * time.Millisecond
		})
		a.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1, Lendable: 1})
		a.promote(1)
		await(t, "the copies lag", func() bool { return a.Commits().Lagging })

		a.put("k", "v")
		a.dropSilentSlaves()
		if a.Commits().Needed {
			t.Error("the master needs a loan for an asynchronous put")
		}

		at := a.writeRecord()
		held := a.waiting(func(ctx context.Context) error { return a.Held(ctx, at) })
		if !a.Commits().Needed {
			t.Error("the master needs no loan for a fence")
		}

		a.SetVoters(Voters{Seq: 2, Quorum: 2, Own: 1}) // the lender has fallen silent
		awaitResult(t, held, ErrNoReplica)
	})
}

// With a quorum, a slave in sync that has no vote cannot make a call of Held or HeldOrAlone succeed.
func TestHeldCountsOnlyVoters(t *testing.T) {
	patient := func(cfg *Config) { // no slave drops out of sync on a busy machine
		byQuorum(cfg)
		cfg.SocketTimeout = time.Minute
	}
	master, voter, spare := start(t, "a", patient), start(t, "b", patient), start(t, "d", patient)
	master.SetVoters(withVoters(voter))
	master.promote(1)

	master.lead(1, spare)
	if err := master.HeldOrAlone(t.Context(), master.writeRecord()); !errors.Is(err, ErrNoReplica) {
		t.Errorf("with a spare in sync HeldOrAlone = %v, want %v", err, ErrNoReplica)
	}

	master.lead(1, voter)
	at := master.writeRecord()
	if err := master.Held(t.Context(), at); err != nil || voter.Pos().Less(at) {
		t.Errorf("with a voter in sync: %v; the write is at %v, and the voter at %v", err, at, voter.Pos())
	}
}

// The wait for a commit ends with its context or its term. A commit in a later term does not make it succeed.
func TestHoldEnds(t *testing.T) {
	a, _ := openHidingMaster(t, nil)
	at := a.writeRecord()

	ctx, cancel := context.WithCancel(t.Context())
	held := a.waiting(func(context.Context) error { return a.Held(ctx, at) })
	cancel()
	awaitResult(t, held, context.Canceled)

	hold := func(ctx context.Context) error { return a.HeldOrAlone(ctx, at) }
	held = a.waiting(hold)
	a.Release()
	awaitResult(t, held, ErrNotMaster)
	if err := hold(t.Context()); !errors.Is(err, ErrNotMaster) {
		t.Errorf("after the term HeldOrAlone = %v, want ErrNotMaster", err)
	}

	a.promote(2)
	a.disk.save(whileRunning)
	if err := hold(t.Context()); !errors.Is(err, ErrNotMaster) || !errors.Is(err, ErrOutcome) {
		t.Errorf("in a later term HeldOrAlone = %v, want ErrNotMaster and ErrOutcome", err)
	}
}

// Without a slave, HeldOrAlone waits for the master's disk. It fails if that cannot be written.
func TestHeldOrAloneFailsWithTheDisk(t *testing.T) {
	dir, _ := brokenDir(t)
	a := openCache(t, keptIn(dir))
	a.promote(1)

	at := a.writeRecord()
	held := a.waiting(func(ctx context.Context) error { return a.HeldOrAlone(ctx, at) })
	a.disk.save(whileRunning)
	awaitResult(t, held, ErrNoReplica)
}

// The error of a waiting put says why the wait has ended, and that the put may still take effect.
func TestWhyAWaitingPutEnds(t *testing.T) {
	for name, end := range map[string]struct {
		do   func(*instance)
		want error
	}{
		"closed":   {func(a *instance) { a.endRun() }, ErrClosed},
		"released": {func(a *instance) { a.Release() }, ErrNotMaster},
	} {
		t.Run(name, func(t *testing.T) {
			a := start(t, "a", blocking)
			a.promote(1)

			put := make(chan error, 1)
			go func() { put <- a.named().Put(t.Context(), "k", nil) }()
			await(t, "the put to wait", func() bool {
				a.mu.Lock()
				defer a.mu.Unlock()
				return len(a.putGroups) == 1
			})

			end.do(a)
			if err := <-put; !errors.Is(err, end.want) || !errors.Is(err, ErrOutcome) {
				t.Fatalf("%v, want %v and %v", err, end.want, ErrOutcome)
			}
		})
	}
}

// If a slave gets in sync while a put waits, the put returns only when both slaves have the record of that change.
func TestPutWaitsUntilTheSlavesHaveTheNewListOfThoseInSync(t *testing.T) {
	a := start(t, "a", blocking)
	a.promote(1)
	c := a.Cache
	slave := func(id byte) *follower {
		return &follower{
			cache: c, conn: secure.NewConn(newScriptedConn(), false), sourceCopy: c.local,
			Follower: Follower{Instance: InstanceID{id}}, wake: newSignal(), lastAckAt: c.uptime(),
		}
	}
	one, two := slave(1), slave(2)

	c.mu.Lock()
	c.followers[one], c.followers[two] = struct{}{}, struct{}{}
	c.addInSync(one)
	one.Acked = c.local.log.Last()
	c.releaseCommitted()

	// A put waits, and then the second slave gets in sync.
	n := c.local.log.Append(&oplog.Record{Op: oplog.OpPut, Key: []byte("k")})
	g := c.joinCommitGroup(n)
	c.addInSync(two)

	// Both acknowledge the put, but not the new list.
	one.Acked, two.Acked = n, n
	c.releaseCommitted()
	select {
	case <-g.done:
		t.Error("released before the slaves know that there are two of them")
	default:
	}

	one.Acked = c.local.log.Last()
	two.Acked = c.local.log.Last()
	c.releaseCommitted()
	select {
	case <-g.done:
	default:
		t.Error("not released although both hold everything")
	}
	c.mu.Unlock()
}

// durableWithoutQuorum is a synchronous cache that commits on a disk which the test plays.
func durableWithoutQuorum(cfg *Config) {
	steppedDurable(cfg)
	cfg.Quorum = false
}

// failDisk reports that the master's disk cannot be written.
func (i *instance) failDisk() {
	i.withReplica(func(*replica) {
		i.disk.lastError = errBrokenDisk.Error()
		i.releaseCommitted()
	})
}

func TestDurableWriteWithoutQuorum(t *testing.T) {
	for name, write := range map[string]func(context.Context, *instance) error{
		"put":   func(ctx context.Context, m *instance) error { return m.named().Put(ctx, "k", nil) },
		"fence": func(ctx context.Context, m *instance) error { return m.HeldOrAlone(ctx, m.writeRecord()) },
	} {
		begin := func(m *instance) steppedCall {
			return m.startCall(func(ctx context.Context) error { return write(ctx, m) })
		}

		runInBubble(t, name+" waits for the disk of a survivor", func(t *testing.T) {
			m := newSteppedMaster(t, durableWithoutQuorum)
			call := begin(m)
			call.wantBlocked()

			m.syncDisk()
			call.wantResult(nil)
		})

		runInBubble(t, name+" waits for the disk and for the slave", func(t *testing.T) {
			m := newSteppedMaster(t, durableWithoutQuorum)
			slave := m.slaveInSync(1)
			first := begin(m)
			m.ackAll(slave)
			first.wantBlocked()
			m.syncDisk()
			first.wantResult(nil)

			second := begin(m)
			m.syncDisk()
			second.wantBlocked()
			m.ackAll(slave)
			second.wantResult(nil)
		})

		runInBubble(t, name+" uses the slave's disk if the master's has failed", func(t *testing.T) {
			m := newSteppedMaster(t, durableWithoutQuorum)
			slave := m.slaveInSync(1)
			m.failDisk()
			call := begin(m)
			m.markSent(slave)
			slave.handleAck(m.Pos().N, 1, m.Pos().N-1)
			call.wantBlocked()

			m.ackAll(slave)
			call.wantResult(nil)
		})

		runInBubble(t, name+" fails without any disk", func(t *testing.T) {
			m := newSteppedMaster(t, durableWithoutQuorum)
			waiting := begin(m)
			m.failDisk()

			waiting.wantResult(ErrNoReplica)
			begin(m).wantResult(ErrNoReplica)
		})

		runInBubble(t, name+" fails if the slave's disk has failed too", func(t *testing.T) {
			m := newSteppedMaster(t, durableWithoutQuorum)
			slave := m.slaveInSync(1)
			m.failDisk()
			waiting := begin(m)
			m.markSent(slave)
			slave.handleAck(m.Pos().N, 1, 0)

			waiting.wantResult(ErrNoReplica)
			begin(m).wantResult(ErrNoReplica)
		})
	}
}
