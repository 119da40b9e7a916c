package cachetest

import (
	"sync"
	"testing"
	"time"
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
