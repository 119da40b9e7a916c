package cachetest

import (
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
)

// A put waits until the frozen slave is dropped. Meanwhile messages and runs commit without waiting for any timer.
func TestFrozenSlaveDelaysOnlyPuts(t *testing.T) {
	const put, held, callback = 0, 1, 2 // the ways of timeCommit

	withQuietCluster(t, Link{Buffer: 512}, 0, func(t *testing.T, m *commitModel) {
		frozen := m.members[1].name
		m.fabric.Stall(frozen)
		defer m.fabric.Wake(frozen)

		var callers sync.WaitGroup
		callers.Go(func() {
			if took := m.timeCommit(put, 10); took < 50*time.Millisecond {
				t.Errorf("the put takes %v, want it to wait for the frozen slave", took)
			}
		})

		for _, way := range []int{held, callback, held, callback} {
			callers.Go(func() {
				for range 100 {
					if took := m.timeCommit(way, 100); took > 0 {
						t.Errorf("a commit takes %v, want no delay", took)
						return
					}
					time.Sleep(10 * time.Millisecond)
				}
			})
		}
		callers.Wait()
	})
}

// The slave with the slower disk acknowledges after the commit, so the master sends it records only now and then.
func TestSlaveThatNoCommitNeedsGetsRecordsAfterAPause(t *testing.T) {
	const (
		put, held = 0, 1 // the ways of timeCommit
		quickSync = 100 * time.Microsecond
		slowSync  = 200 * time.Microsecond
		pause     = 10 * time.Millisecond
	)

	withQuietCluster(t, Link{}, quickSync, func(t *testing.T, m *commitModel) {
		quick, slow := m.members[1], m.members[2]
		slow.volume.set(slowSync, false)

		// beginPause returns how many records the slow slave lacks after a few commits.
		beginPause := func() uint64 {
			time.Sleep(2 * pause)
			for range 10 {
				m.timeCommit(held, 10)
			}
			return m.master.cache.Pos().N - slow.cache.Pos().N
		}

		if lag := beginPause(); lag < 5 {
			t.Errorf("the slow slave lacks %d of 10 records, want at least 5", lag)
		}
		if took := m.timeCommit(put, 10); took > 2*slowSync {
			t.Errorf("a put takes %v during a pause, want at most %v", took, 2*slowSync)
		}

		beginPause()
		began := time.Now()
		if err := m.master.cache.Flush(t.Context()); err != nil || time.Since(began) > 2*slowSync {
			t.Errorf("Flush takes %v during a pause, with the error %v", time.Since(began), err)
		}

		// A handover waits in this way for its successor.
		beginPause()
		began = time.Now()
		err := m.master.cache.Acked(t.Context(), slow.cache.Instance(), m.master.cache.Pos().N)
		if err != nil || time.Since(began) > 2*slowSync {
			t.Errorf("Acked takes %v during a pause, with the error %v", time.Since(began), err)
		}

		beginPause()
		m.timeCommit(held, 256<<10)
		time.Sleep(2 * slowSync)
		if lag := m.master.cache.Pos().N - slow.cache.Pos().N; lag > 0 {
			t.Errorf("the slow slave lacks %d records after a large value, want none", lag)
		}

		beginPause()
		m.fabric.Stall(quick.name)
		defer m.fabric.Wake(quick.name)
		if took := m.timeCommit(held, 10); took > pause+slowSync {
			t.Errorf("the first commit without the quick slave takes %v, want at most %v", took, pause+slowSync)
		}
		if took := m.timeCommit(held, 10); took > slowSync {
			t.Errorf("the second commit without the quick slave takes %v, want %v", took, slowSync)
		}
	})
}

// These masters commit once all slaves have received a record. So each slave stores it after the commit, although the
// commit has needed that slave.
func TestSlavesDoNotAllPauseIfTheMasterNeedsNoVoteOfTheirs(t *testing.T) {
	const (
		held     = 1                    // a way of timeCommit
		slowSync = 4 * time.Millisecond // A slave with such a disk acknowledges the receipt first.
	)

	for name, voters := range map[string]cache.Voters{
		"the master is forced":        {Quorum: 4, Own: 1, Forced: true},
		"the master has enough votes": {Quorum: 3, Own: 3},
	} {
		t.Run(name, func(t *testing.T) {
			withQuietCluster(t, Link{}, slowSync, func(t *testing.T, m *commitModel) {
				m.master.volume.set(0, false)
				voters.Seq = m.seq + 1
				m.master.cache.Internal().SetVoters(voters)

				for range 10 {
					time.Sleep(slowSync + time.Millisecond)
					if took := m.timeCommit(held, 10); took > slowSync {
						t.Errorf("a commit takes %v, want at most %v", took, slowSync)
					}
				}
			})
		})
	}
}
