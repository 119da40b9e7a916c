package cache

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"
)

// newSteppedHider returns a master with a quorum, and the slave whose acks commit. Beside the synchronous default cache
// it has the asynchronous cache "other".
func newSteppedHider(t *testing.T, changes ...func(*Config)) (steppedMaster, *follower) {
	t.Helper()
	addOther := func(cfg *Config) { cfg.Caches = append(cfg.Caches, Spec{Name: "other", Eternal: true}) }
	m := newSteppedMaster(t, append([]func(*Config){byQuorum, addOther}, changes...)...)
	return m, m.slaveInSync(1)
}

func TestWithoutAQuorumASynchronousPutIsVisibleAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, blocking)
		m.beginPut("a", "new")
		m.wantVisible(map[string]string{"a": "new"})
	})
}

func TestHiddenPutDoesNotReviveAnExpiredEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := newSteppedHider(t, func(cfg *Config) {
			cfg.Caches[0].Eternal = false
			cfg.Caches[0].TimeToLive = time.Second
		})
		m.write("old", false, "a")
		time.Sleep(time.Second)

		m.beginPut("a", "new")
		m.wantVisible(map[string]string{})
	})
}

func TestVersionsOfAKeyAppearInTheOrderOfTheirCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, f := newSteppedHider(t)
		m.write("old", false, "a")
		first, _ := m.beginPut("a", "first")
		second, _ := m.beginPut("a", "second")
		m.wantVisible(map[string]string{"a": "old"})

		m.ackUpTo(f, first)
		m.wantVisible(map[string]string{"a": "first"})
		m.ackUpTo(f, second)
		m.wantVisible(map[string]string{"a": "second"})
	})
}

func TestCommitBeforeAnyReadLeavesLaterPutsHidden(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, f := newSteppedHider(t)
		first, _ := m.beginPut("a", "committed")
		m.beginPut("b", "uncommitted")

		m.ackUpTo(f, first)
		m.wantVisible(map[string]string{"a": "committed"})
	})
}

func TestCommitKeepsOnlyALimitedNumberOfSmallVersionsForReuse(t *testing.T) {
	for name, c := range map[string]struct{ puts, size, want int }{
		"small": {puts: 2, size: 1, want: 2},
		"large": {puts: 2, size: maxFreeVersionBytes + 1, want: 0},
		"many":  {puts: maxFreeVersions + 1, size: 1, want: maxFreeVersions},
	} {
		runStepped(t, name, func(t *testing.T) {
			m, f := newSteppedHider(t)
			for i := range c.puts {
				m.putSized(fmt.Sprint(i), c.size, false)
				m.beginPut(fmt.Sprint(i), "new")
			}

			m.ackAll(f)
			if got := len(m.hiddenWrites.freeVersions); got != c.want {
				t.Errorf("%d versions are kept for reuse, want %d", got, c.want)
			}
			if m.hiddenWrites.last != nil {
				t.Error("the list still refers to its last version")
			}
		})
	}
}

func TestCommitWakesWritersThatWaitForRoomOnlyIfItDropsVersions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, f := newSteppedHider(t)
		freed := m.roomFreed.next()

		m.written()
		m.ackAll(f)
		if m.roomFreed.next() != freed {
			t.Error("the commit of a visible write has woken the writers")
		}

		m.beginPut("a", "v")
		m.ackAll(f)
		if m.roomFreed.next() == freed {
			t.Error("the commit of a hidden write has not woken the writers")
		}
	})
}

func TestListingAddsOnlyTheHiddenEntriesThatExistInItsCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := newSteppedHider(t)
		m.write("old", false, "replaced")
		m.beginPut("replaced", "new")
		m.beginPut("created", "new")

		all := func(bucket, *Entry) bool { return true }
		for name, want := range map[string]int{DefaultName: 1, "other": 0} {
			if got := len(m.hiddenWrites.appendHiddenEntries(nil, m.local.tableNamed(name), all)); got != want {
				t.Errorf("the cache %s has %d hidden entries, want %d", name, got, want)
			}
			if got := m.cacheNamed(name).Len(); got != want {
				t.Errorf("the length of the cache %s is %d, want %d", name, got, want)
			}
		}
	})
}

func TestEvictionIsHiddenOnlyIfItIsLoggedBehindAHiddenWriteOfASynchronousCache(t *testing.T) {
	for name, c := range map[string]struct {
		cache                       string
		hiddenWrite, sealed, hidden bool
	}{
		"behind a hidden write": {cache: DefaultName, hiddenWrite: true, hidden: true},
		"no hidden write":       {cache: DefaultName},
		"asynchronous":          {cache: "other", hiddenWrite: true},
		"not logged":            {cache: DefaultName, hiddenWrite: true, sealed: true},
	} {
		runStepped(t, name, func(t *testing.T) {
			m, _ := newSteppedHider(t)
			table := m.local.tableNamed(c.cache)
			m.putWithoutLimits(table, "k", nil, m.now(), false)
			if c.hiddenWrite {
				m.beginPut("a", "v")
			}
			if c.sealed {
				m.Seal()
			}

			m.evict(table, table.peek("k"))
			if _, got := m.cacheNamed(c.cache).Get("k"); got != c.hidden {
				t.Errorf("the evicted entry is still visible: %v, want %v", got, c.hidden)
			}
		})
	}
}

func TestFullMemoryForHiddenWritesDelaysOnlyTheWritesToHide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := newSteppedHider(t)
		m.beginPut("a", "v")
		m.cfg.RingBytes = m.hiddenWrites.memory

		other := m.cacheNamed("other")
		m.startCall(func(ctx context.Context) error { return other.Put(ctx, "k", nil) }).wantResult(nil)

		put := m.startCall(func(ctx context.Context) error { return m.named().Put(ctx, "b", nil) })
		put.wantBlocked()
		m.Seal()
		put.wantResult(ErrNotMaster)
	})
}

func TestKeyMayBeInFlightIfItsCommittedVersionIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := newSteppedHider(t)
		m.write("old", true, "running")
		m.write("old", false, "finished")

		got := map[string]bool{}
		for _, key := range []string{"running", "finished"} {
			m.beginPut(key, "new")
			got[key] = m.hiddenWrites.mayBeInFlight(m.defaultTable(), key)
		}
		if want := map[string]bool{"running": true, "finished": false}; !maps.Equal(got, want) {
			t.Errorf("the keys may be in flight: %v, want %v", got, want)
		}
	})
}

func TestWatcherThatWaitsForACommitEndsWithItsCopyOrContext(t *testing.T) {
	for name, c := range map[string]struct {
		change func(steppedMaster)
		want   error
	}{
		"shutdown": {func(m steppedMaster) { m.closed = true }, ErrClosed},
		"snapshot": {func(m steppedMaster) { m.local = newReplica(&m.cfg) }, ErrLagged},
		"context":  {},
	} {
		runStepped(t, name, func(t *testing.T) {
			m, _ := newSteppedHider(t)
			n, _ := m.beginPut("a", "v")
			watch := m.startCall(func(ctx context.Context) error {
				visible, err := m.awaitVisible(ctx, m.local, []Change{{N: n}})
				if visible != 0 {
					t.Errorf("%d changes are visible, want none", visible)
				}
				return err
			})
			watch.wantBlocked()

			if c.change == nil {
				watch.cancel()
			} else {
				m.mu1(func(*replica) {
					c.change(m)
					m.logChanged.broadcast()
				})
			}
			watch.wantResult(c.want)
		})
	}
}

func TestWithoutAQuorumAWatcherGetsTheChangesThatItHasRead(t *testing.T) {
	c := idleCache()
	c.closed = true
	if visible, err := c.awaitVisible(t.Context(), c.local, []Change{{N: 1}}); visible != 1 || err != nil {
		t.Errorf("%d changes are visible, with the error %v, want 1 and nil", visible, err)
	}
}
