package cachetest

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/test/effort"
)

// In package synctest, the clock moves only while all goroutines wait. So if a commit takes no longer than its syncs,
// it has not waited for a ping or another timer. Such a timer would hide a lost wake-up.

var errNoCallback = errors.New("the callback has reported no commit")

// awaitCallback waits for the commit of all writes so far through a callback.
func awaitCallback(named *cache.Named) error {
	outcome := make(chan bool, 1)
	named.Amender().AfterCommit(func(isCommitted bool) { outcome <- isCommitted })
	if !<-outcome {
		return errNoCallback
	}
	return nil
}

// withQuietCluster runs a test on three durable voters and a spare, which have no clients. The first is master.
func withQuietCluster(
	t *testing.T, link Link, syncTime time.Duration, test func(*testing.T, *commitModel), options ...func(*commitModel),
) {
	synctest.Test(t, func(t *testing.T) {
		m := newCommitModel(t, 1)
		defer m.close()
		for _, option := range options {
			option(m)
		}

		m.fabric.SetLink(link)
		m.recover()
		m.master.depose()

		for _, p := range m.members {
			p.volume.set(syncTime, false)
		}
		time.Sleep(time.Second)
		test(t, m)
	})
}

// timeCommit writes a value, and returns how long its commit takes. The number selects the way of waiting.
func (m *commitModel) timeCommit(number, size int) time.Duration {
	ctx := m.t.Context()
	named := m.master.named
	key := fmt.Sprint("key", number)
	value := make([]byte, size)
	began := time.Now()

	var err error
	switch number % 3 {
	case 0:
		err = named.Put(ctx, key, value)
	case 1:
		_, err = named.Write(ctx, key, value, false)
		err = errors.Join(err, m.master.cache.Held(ctx, m.master.cache.Pos()))
	case 2:
		_, err = named.Write(ctx, key, value, false)
		err = errors.Join(err, awaitCallback(named))
	}

	if err != nil {
		m.t.Errorf("commit %d fails: %v", number, err)
	}
	return time.Since(began)
}

// wantCommitsWithin lets several callers commit small and large values, and checks the time of each commit.
func (m *commitModel) wantCommitsWithin(limit time.Duration, callers, commits int) {
	var running sync.WaitGroup
	for caller := range callers {
		running.Go(func() {
			for i := range commits {
				size := []int{10, 10, 10, 3000, 10, 10, 10_000}[(caller+i)%7]
				if took := m.timeCommit(caller+i, size); took > limit {
					m.t.Errorf("commit %d of %d callers takes %v, want at most %v", i, callers, took, limit)
					return
				}
			}
		})
	}
	running.Wait()
}

func TestCommitsWaitForNoTimer(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name     string
		link     Link
		syncTime time.Duration
	}{
		{"everything happens at once", Link{}, 0},
		{"syncs take time", Link{}, 20 * time.Microsecond},
		{"a socket has room for only a part of a frame", Link{Buffer: 512}, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			withQuietCluster(t, c.link, c.syncTime, func(_ *testing.T, m *commitModel) {
				for _, callers := range []int{1, 2, 1, 3, 16, 1} {
					m.wantCommitsWithin(10*c.syncTime, callers, effort.Count(12, 42))
				}
			}, withoutPings)
		})
	}
}

// The slave's receiver makes the first sync that hangs, so another goroutine has to take over its stream.
func TestHangingDiskOfASlaveDelaysOnlyOneCommitBriefly(t *testing.T) {
	withQuietCluster(t, Link{}, 0, func(t *testing.T, m *commitModel) {
		m.wantCommitsWithin(0, 1, 3)
		m.members[1].volume.set(4*time.Second, false)

		if took := m.timeCommit(0, 10); took > 10*time.Millisecond {
			t.Errorf("the first put takes %v, want at most 10 ms", took)
		}
		for range 30 {
			m.wantCommitsWithin(0, 1, 3)
			time.Sleep(100 * time.Millisecond)
		}

		for _, f := range m.master.cache.Status().Followers {
			if !f.InStep {
				t.Errorf("%s is out of sync, want it in sync", f.Name)
			}
		}
		m.members[1].volume.set(0, false)
	})
}

func TestSlowDiskOfASlaveDelaysNoFurtherCommit(t *testing.T) {
	withQuietCluster(t, Link{}, 0, func(_ *testing.T, m *commitModel) {
		m.members[1].volume.set(5*time.Millisecond, false)
		m.timeCommit(0, 10)

		for range 5 {
			time.Sleep(20 * time.Millisecond)
			m.wantCommitsWithin(0, 1, 3)
		}
	})
}

func TestHangingDiskOfTheMasterDelaysNoCommit(t *testing.T) {
	withQuietCluster(t, Link{}, 0, func(_ *testing.T, m *commitModel) {
		m.master.volume.set(time.Second, false)
		m.wantCommitsWithin(0, 1, 30)
		m.master.volume.set(0, false)
	})
}

func TestFullSocketBlocksNoCaller(t *testing.T) {
	withQuietCluster(t, Link{Buffer: 512}, 0, func(t *testing.T, m *commitModel) {
		m.fabric.Stall("b")
		m.fabric.Stall("c")
		_, _ = m.master.named.Write(t.Context(), "key", make([]byte, 3000), false) // The callback shows a failure.

		began := time.Now()
		outcome := make(chan bool, 1)
		m.master.named.Amender().AfterCommit(func(isCommitted bool) { outcome <- isCommitted })
		time.Sleep(time.Millisecond)
		if took := time.Since(began); took > time.Millisecond || len(outcome) > 0 {
			t.Errorf("after %v the callback has %d outcomes, want none after 1 ms", took, len(outcome))
		}

		m.fabric.Wake("b")
		m.fabric.Wake("c")
		if !<-outcome || time.Since(began) > time.Millisecond {
			t.Errorf("the record is not committed as soon as the slaves read again, after %v", time.Since(began))
		}
	})
}

func TestCallbackEndsWithoutACommit(t *testing.T) {
	for name, c := range map[string]struct {
		fault func(*commitModel)
		after time.Duration
	}{
		"the disks hang":        {func(*commitModel) {}, 250 * time.Millisecond},
		"the master steps down": {func(m *commitModel) { m.master.cache.Release() }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withQuietCluster(t, Link{}, 0, func(t *testing.T, m *commitModel) {
				m.wantCommitsWithin(0, 1, 3) // The timer is set for an earlier callback.
				time.Sleep(100 * time.Millisecond)
				for _, p := range m.members {
					p.volume.set(time.Second, false)
				}

				_, _ = m.master.named.Write(t.Context(), "key", nil, false) // The callback shows a failure.
				began := time.Now()
				outcome := make(chan bool, 2)
				m.master.named.Amender().AfterCommit(func(isCommitted bool) { outcome <- isCommitted })
				c.fault(m)

				if isCommitted := <-outcome; isCommitted || time.Since(began) != c.after {
					t.Errorf("the outcome is %v after %v, want false after %v", isCommitted, time.Since(began), c.after)
				}
				time.Sleep(3 * time.Second)
				if len(outcome) > 0 {
					t.Error("the function is called twice, want once")
				}
			})
		})
	}
}

// A put needs the disks of a quorum. Of the other slave it needs only the receipt.
func TestLargePutDoesNotWaitForTheSlowestDisk(t *testing.T) {
	const (
		put       = 0 // a way of timeCommit
		quickSync = 100 * time.Microsecond
		slowSync  = 2 * time.Millisecond
	)

	withQuietCluster(t, Link{}, quickSync, func(t *testing.T, m *commitModel) {
		m.members[2].volume.set(slowSync, false)
		for range 3 {
			if took := m.timeCommit(put, 3000); took >= slowSync {
				t.Errorf("the put takes %v, want less than the slowest sync, %v", took, slowSync)
			}
			time.Sleep(2 * slowSync)
		}
	})
}
