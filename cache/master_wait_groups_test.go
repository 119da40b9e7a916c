package cache

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// startHeld starts a call of Held.
func (m steppedMaster) startHeld(at Pos) steppedCall {
	return m.startCall(func(ctx context.Context) error { return m.Held(ctx, at) })
}

func TestFailedFenceKeepsItsErrorAfterTheLeaseHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, steppedLease)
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

func TestFenceWakesTheWatcherUnlessTheSlavesKeepUp(t *testing.T) {
	lendVote := func(m steppedMaster, f *follower) {
		m.removeInSync(f, "it does not answer")
		m.SetVoters(Voters{Seq: 2, Quorum: 2, Own: 1, Lendable: 1})
	}
	lag := func(m steppedMaster, _ *follower) { m.quorum.lagging = true }

	for name, c := range map[string]struct {
		config func(*Config)
		change func(steppedMaster, *follower)
		want   bool
	}{
		"they keep up":    {config: byQuorum},
		"they lag":        {config: byQuorum, change: lag, want: true},
		"none is in sync": {config: byQuorum, change: lendVote, want: true},
		"no quorum":       {config: synchronous, want: true},
		"asynchronous":    {config: func(cfg *Config) { cfg.Quorum = true }, want: true},
	} {
		runStepped(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, c.config)
			f := m.slaveInSync(1)
			if c.change != nil {
				c.change(m, f)
			}
			m.takeSignal(m.wakeSlaveWatcher)

			m.startHeld(m.written()).wantBlocked()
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
		at := m.written()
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
		m.slaveInSync(2)
		m.startCall(m.Flush).wantResult(ErrNoReplica)
	})
}

func TestFlushWithoutAQuorumNeedsOnlyTheAcksOfTheSlavesInSync(t *testing.T) {
	for name, change := range map[string]func(steppedMaster){
		"the disk has not synced": steppedMaster.attachDisk,
		"puts need two slaves":    func(m steppedMaster) { m.cfg.MinInStep = 2 },
		"the votes are too few":   func(m steppedMaster) { m.SetVoters(Voters{Seq: 1, Quorum: 2, Own: 1}) },
	} {
		runStepped(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, blocking)
			change(m)
			f := m.slaveInSync(1)
			m.written()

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
		at := m.written()
		wantDiskWoken := func(when string, want bool) {
			t.Helper()
			if got := m.takeSignal(m.disk.wake); got != want {
				t.Errorf("%s the disk's writer was woken: %v, want %v", when, got, want)
			}
		}

		flush := m.startCall(m.Flush)
		held := m.startCall(func(ctx context.Context) error { return m.HeldOrAlone(ctx, at) })
		wantDiskWoken("with a slave", false)

		m.mu1(func(*replica) { m.removeInSync(f, "it does not answer") })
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
		at := m.written()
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
