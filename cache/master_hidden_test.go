package cache

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// Readers see only committed writes. One key goes through each pair of changes between absent (""), finished ("1") and
// in flight ("1!").
func TestHiddenWrites(t *testing.T) {
	system.MostlyWaits(t)
	visible := func(value string) map[string]string {
		all := map[string]string{"a": value, "b": "other!"}
		maps.DeleteFunc(all, func(_, value string) bool { return value == "" })
		return all
	}

	for _, before := range []string{"", "1", "1!"} {
		for _, first := range []string{"", "2", "2!"} {
			for _, second := range []string{"", "3", "3!"} {
				t.Run(fmt.Sprint(before, ",", first, ",", second), func(t *testing.T) {
					a, commit := openHidingMaster(t, nil)
					calls := a.pendingWrites(visible(before))
					commit()

					// Two uncommitted writes change nothing for readers.
					calls = append(calls, a.pendingWrites(map[string]string{"a": first})...)
					a.wantVisible(visible(before))
					between := a.Pos().N
					calls = append(calls, a.pendingWrites(map[string]string{"a": second})...)
					a.wantVisible(visible(before))

					// The disk syncs only the first of the two.
					a.withReplica(func(*replica) {
						a.disk.syncedUpTo = between
						a.releaseCommitted()
					})
					a.wantVisible(visible(first))

					commit()
					a.wantVisible(visible(second))

					for _, call := range calls {
						awaitResult(t, call, nil)
					}
					if h := a.hiddenWrites; h.memory != 0 || len(h.committedByKey) != 0 {
						t.Errorf("%d versions with %d bytes are left", len(h.committedByKey), h.memory)
					}
				})
			}
		}
	}
}

func TestAbandonedPutStaysHidden(t *testing.T) {
	a, commit := openHidingMaster(t, nil)
	ctx, cancel := context.WithCancel(t.Context())
	put := a.waiting(func(context.Context) error { return a.named().Put(ctx, "a", []byte("1")) })
	cancel()
	awaitResult(t, put, context.Canceled)

	// The caller has given up, but the put takes effect with the next commit.
	a.wantVisible(map[string]string{})
	commit()
	a.wantVisible(map[string]string{"a": "1"})
}

// Write does not wait, so its caller reads it back at once, whatever is hidden before and after it.
func TestWriteAfterHiddenPut(t *testing.T) {
	a, commit := openHidingMaster(t, nil)
	a.pendingWrites(map[string]string{"a": "1", "b": "1"})
	at, err := a.named().Write(t.Context(), "a", []byte("2"), asFinished)
	if err != nil {
		t.Fatal(err)
	}
	a.wantVisible(map[string]string{"a": "2"})

	a.pendingPut("a", "3")
	a.wantVisible(map[string]string{"a": "2"})

	// The commit reaches the Write, but not the put after it.
	a.withReplica(func(*replica) {
		a.disk.syncedUpTo = at.N
		a.releaseCommitted()
	})
	a.wantVisible(map[string]string{"a": "2", "b": "1"})

	commit()
	a.wantVisible(map[string]string{"a": "3", "b": "1"})
}

// ErrChanged is a read of the value that was compared, so it must wait until that value is committed.
func TestSwapMismatchWaitsForTheCommit(t *testing.T) {
	a, commit := openHidingMaster(t, nil)
	createIfAbsent := func(ctx context.Context) error { return a.named().Swap(ctx, "a", nil, []byte("2")) }

	put := a.pendingPut("a", "1")
	swap := a.waiting(createIfAbsent)
	commit()
	awaitResult(t, put, nil)
	awaitResult(t, swap, ErrChanged)

	// An uncommitted write of another key does not delay the mismatch.
	a.pendingPut("b", "1")
	if err := createIfAbsent(t.Context()); !errors.Is(err, ErrChanged) {
		t.Errorf("a mismatch with a committed value = %v, want %v", err, ErrChanged)
	}

	// If the term ends before the commit, the swap reports that instead.
	a.pendingPut("a", "3")
	swap = a.waiting(createIfAbsent)
	a.Release()
	awaitResult(t, swap, ErrNotMaster)
}

func TestWatchShowsOnlyCommittedWrites(t *testing.T) {
	a, commit := openHidingMaster(t, nil)
	a.pendingPut("a", "1") // a watcher that begins now has not seen this either
	seen := make(chan string, 2)
	ctx, cancel := context.WithCancel(t.Context())
	watch := make(chan error, 1)
	first := a.Pos().N
	a.pendingPut("b", "1")

	go func() {
		watch <- a.named().Watch(ctx, func(changes []Change) {
			for _, ch := range changes {
				if safe := a.readCommitPoint(); ch.N > safe {
					t.Errorf("the watcher gets record %d, and %d is committed", ch.N, safe)
				}
				seen <- ch.Key
			}
		})
	}()
	await(t, "the watcher waits", func() (waits bool) {
		a.withReplica(func(*replica) { waits = a.logChanged.signalled != nil })
		return waits
	})

	// Only the first put is committed.
	a.withReplica(func(*replica) {
		a.disk.syncedUpTo = first
		a.releaseCommitted()
	})
	if key := <-seen; key != "a" {
		t.Errorf("the first change is of %q", key)
	}

	commit()
	if key := <-seen; key != "b" {
		t.Errorf("the second change is of %q", key)
	}

	cancel()
	awaitResult(t, watch, nil)
}

// Callers that give up do not end the hiding. When the replaced values fill Config.RingBytes, writes wait.
func TestHiddenVersionsAreBounded(t *testing.T) {
	const limit, size = 1 << 20, 100 << 10
	a, commit := openHidingMaster(t, func(cfg *Config) { cfg.RingBytes = limit })

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 100 {
		if err := a.named().Put(ctx, "a", make([]byte, size)); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
	}
	if m := a.hiddenWrites.memory; m < limit || m > limit+size+2*versionOverhead {
		t.Errorf("the hidden versions take %d bytes, want %d and one more version at most", m, limit)
	}

	full := a.Pos()
	if err := a.named().Remove(ctx, "a"); !errors.Is(err, context.Canceled) || a.Pos() != full {
		t.Errorf("a removal at the limit: %v, and the log went from %v to %v", err, full, a.Pos())
	}

	// A commit frees the hidden versions.
	put := make(chan error, 1)
	go func() { put <- a.named().Put(t.Context(), "a", []byte("1")) }()
	await(t, "the put finds room", func() bool {
		commit()
		return len(put) > 0
	})
	awaitResult(t, put, nil)
	a.wantVisible(map[string]string{"a": "1"})
}

// A deposed master shows the log of its successor, whether that has the hidden write or not.
func TestDeposedMasterHidesNothing(t *testing.T) {
	for _, received := range []bool{false, true} {
		t.Run(fmt.Sprint("received ", received), func(t *testing.T) {
			a, b := start(t, "a", byQuorum), start(t, "b", byQuorum)
			a.SetVoters(withVoters())
			a.promote(1)

			put := a.pendingPut("a", "1")
			if received {
				a.lead(1, b)
			}

			a.Release()
			awaitResult(t, put, ErrOutcome)

			b.SetVoters(withVoters(a))
			b.promote(2)
			b.lead(2, a)
			b.put("a", "2")
			a.wantVisible(map[string]string{"a": "2"})
		})
	}
}

// In a cache for one entry, a second put evicts the first. Readers see that eviction only when the put is committed.
func TestEvictionByHiddenPutIsHidden(t *testing.T) {
	a, commit := openHidingMaster(t, func(c *Config) { c.Caches[0].MaxEntries = 1 })
	first := a.pendingPut("old", "1")
	commit()
	awaitResult(t, first, nil)

	second := a.pendingPut("new", "2")
	if _, ok := a.named().Get("old"); !ok {
		t.Error("a put that is not committed has evicted an entry for readers")
	}

	commit()
	awaitResult(t, second, nil)
	if _, ok := a.named().Get("old"); ok || a.named().Len() != 1 {
		t.Errorf("%d entries after the commit, the old one among them: %v, want only the new one", a.named().Len(), ok)
	}
}

// newSteppedHider returns a master with a quorum, and the slave whose acks commit. Beside the synchronous default cache
// it has the asynchronous cache "other".
func newSteppedHider(t *testing.T, changes ...func(*Config)) (*instance, *follower) {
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
		m.write("old", asFinished, "a")
		time.Sleep(time.Second)

		m.beginPut("a", "new")
		m.wantVisible(map[string]string{})
	})
}

func TestVersionsOfAKeyAppearInTheOrderOfTheirCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, f := newSteppedHider(t)
		m.write("old", asFinished, "a")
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

// Until a put is committed, the master keeps the version that it has replaced. Afterwards it may reuse that memory.
func TestCommitKeepsOnlyALimitedNumberOfSmallVersionsForReuse(t *testing.T) {
	for name, c := range map[string]struct{ puts, size, want int }{
		"small": {puts: 2, size: 1, want: 2},
		"large": {puts: 2, size: maxFreeVersionBytes + 1, want: 0},
		"many":  {puts: maxFreeVersions + 1, size: 1, want: maxFreeVersions},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m, f := newSteppedHider(t)
			for i := range c.puts {
				m.putSized(fmt.Sprint(i), c.size, asFinished)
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

// A hidden put keeps the replaced version in memory until its commit, while a visible Write keeps none. A wake-up shows
// as a new channel from roomFreed.next.
func TestCommitWakesWritersThatWaitForRoomOnlyIfItDropsVersions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, f := newSteppedHider(t)
		freed := m.roomFreed.next()

		m.writeRecord()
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

// Two uncommitted puts replace one entry and create another. A listing of their cache has only the replaced entry, and
// that of another cache has none.
func TestListingAddsOnlyTheHiddenEntriesThatExistInItsCache(t *testing.T) {
	for name, want := range map[string]int{DefaultName: 1, "other": 0} {
		runInBubble(t, name, func(t *testing.T) {
			m, _ := newSteppedHider(t)
			m.write("old", asFinished, "replaced")
			m.beginPut("replaced", "new")
			m.beginPut("created", "new")

			all := func(bucket, *Entry) bool { return true }

			if got := len(m.hiddenWrites.appendHiddenEntries(nil, m.local.tableNamed(name), all)); got != want {
				t.Errorf("the cache %s has %d hidden entries, want %d", name, got, want)
			}
			if got := m.cacheNamed(name).Len(); got != want {
				t.Errorf("the length of the cache %s is %d, want %d", name, got, want)
			}
		})
	}
}

// Readers still see an evicted entry if its eviction follows an uncommitted put in the log, and its cache is
// synchronous.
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
		runInBubble(t, name, func(t *testing.T) {
			m, _ := newSteppedHider(t)
			table := m.local.tableNamed(c.cache)
			m.putWithoutLimits(table, "k", nil, m.now(), asFinished)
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

// One uncommitted put fills the memory for replaced versions. A put to the asynchronous cache "other" needs none, and
// returns. A synchronous put waits, here until the master stops writing.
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

// Uncommitted puts finish two keys. Readers still see the old versions, of which one is in flight.
func TestKeyMayBeInFlightIfItsCommittedVersionIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := newSteppedHider(t)
		m.write("old", asInFlight, "running")
		m.write("old", asFinished, "finished")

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
		change func(*instance)
		want   error
	}{
		"shutdown": {func(m *instance) { m.closed = true }, ErrClosed},
		"snapshot": {func(m *instance) { m.local = newReplica(&m.cfg) }, ErrLagged},
		"context":  {},
	} {
		runInBubble(t, name, func(t *testing.T) {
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
				m.withReplica(func(*replica) {
					c.change(m)
					m.logChanged.broadcast()
				})
			}
			watch.wantResult(c.want)
		})
	}
}

// Without a quorum no write is hidden, so awaitVisible returns a change at once, even after the shutdown.
func TestWithoutAQuorumAWatcherGetsTheChangesThatItHasRead(t *testing.T) {
	c := openCache(t).Cache
	c.closed = true
	if visible, err := c.awaitVisible(t.Context(), c.local, []Change{{N: 1}}); visible != 1 || err != nil {
		t.Errorf("%d changes are visible, with the error %v, want 1 and nil", visible, err)
	}
}
