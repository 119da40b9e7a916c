package cache

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// A walk in pages visits each lasting entry exactly once, although entries are added, removed and rewritten between the
// pages.
func TestWalkInParts(t *testing.T) {
	t.Parallel()
	const lasting, pageSize, changesPerPage = 5000, 700, 500
	a := start(t, "a", func(cfg *Config) { cfg.Caches = []Spec{{Name: DefaultName, Eternal: true}} })
	a.promote(1)
	for i := range lasting {
		a.put(fmt.Sprint("stays", i), "v")
		a.put(fmt.Sprint("goes", i), "v")
	}

	seen := map[string]int{}
	after, pages := "", 0
	for more := true; more; pages++ {
		more = false
		onPage := 0
		a.named().Walk(after, func(e *Entry) bool {
			seen[e.Key]++
			after = e.Key
			onPage++
			more = onPage == pageSize
			return !more
		})

		// The removals may include the entry at which the page has ended.
		for i := range changesPerPage {
			n := pages*changesPerPage + i
			_ = a.named().Remove(t.Context(), fmt.Sprint("goes", n))
			a.put(fmt.Sprint("comes", n), "v")
			// The longer value moves the entry in memory.
			a.put(fmt.Sprint("stays", n%lasting), fmt.Sprintf("%0200d", n))
		}
	}

	for i := range lasting {
		if n := seen[fmt.Sprint("stays", i)]; n != 1 {
			t.Fatalf("stays%d was visited %d times in %d pages, want once", i, n, pages)
		}
	}
	if pages < 10 {
		t.Errorf("the walk took %d pages, want at least 10", pages)
	}
}

// A walk orders entries by their hashes, and entries with equal hashes by their keys.
func TestWalkOrderOfEqualHashes(t *testing.T) {
	const lowHash, highHash = 6, 7
	all := []bucket{{highHash, newEntry("b", 0)}, {highHash, newEntry("a", 0)}, {lowHash, newEntry("c", 0)}}

	slices.SortFunc(all, bucket.compare)
	if got := all[0].entry.key() + all[1].entry.key() + all[2].entry.key(); got != "cab" {
		t.Errorf("order of the keys = %s, want cab", got)
	}
}

// A caller may change the values that Orphans and OrphansOf return, without changing the cache.
func TestOrphansAreCopies(t *testing.T) {
	// The cache has one diverged entry, k=v.
	local := newReplica(&Config{Caches: []Spec{{Name: DefaultName}}, RingBytes: 1 << 20})
	id := divergedID{key: "k", term: Reign{Epoch: 1}}
	rec := (&divergedEntry{divergedID: id, value: []byte("v"), originalRecord: 1}).record(0)
	if err := local.addDiverged(local.tables[0], rec, 1); err != nil {
		t.Fatal(err)
	}

	n := &Named{cache: newCache(Config{}), name: local.tables[0].spec.Name}
	n.cache.local = local

	for _, list := range []func() []Entry{n.Orphans, func() []Entry { return n.OrphansOf("k") }} {
		list()[0].Value[0] = 'x'
		if got := list(); len(got) != 1 || string(got[0].Value) != "v" {
			t.Errorf("diverged entries after a change of their copies = %+v, want one with the value v", got)
		}
	}

	if got := n.OrphansOf("other"); len(got) != 0 {
		t.Errorf("diverged entries of another key = %+v, want none", got)
	}
}

// wantChanges reads the changes, and compares them as sorted keys in flight, ended keys and Complete.
func (i *instance) wantChanges(cur *cachetypes.FlightCursor, want string) {
	i.t.Helper()
	c := i.named().FlightChanges(cur)
	slices.Sort(c.InFlight)
	slices.Sort(c.Ended)
	if got := fmt.Sprint(slices.Compact(c.InFlight), slices.Compact(c.Ended), c.Complete); got != want {
		i.t.Errorf("the changes are %s, want %s", got, want)
	}
}

// Each cursor receives the changes of the entries in flight since its last call. An expectation lists the keys that are
// in flight, those that no longer are, and whether the first list is complete.
func TestFlightChanges(t *testing.T) {
	t.Parallel()
	master, commit := openHidingMaster(t, nil)
	write := func(key string, inFlight bool) {
		if _, err := master.named().Write(t.Context(), key, nil, inFlight); err != nil {
			t.Fatal(err)
		}
	}

	// The first call with a cursor returns the complete list.
	var frequent, slow cachetypes.FlightCursor
	write("a", asInFlight)
	write("b", asInFlight)
	master.wantChanges(&frequent, "[a b] [] true")
	master.wantChanges(&slow, "[a b] [] true")

	// Later calls return only the keys that have begun or ceased to be in flight.
	write("a", asInFlight)
	write("b", asFinished)
	write("c", asInFlight)
	write("d", asFinished)
	master.wantChanges(&frequent, "[c] [b] false")
	master.wantChanges(&frequent, "[] [] false")

	// Entry a is removed, and e begins. Readers see that only after the commit, so both are reported again then.
	master.pendingWrites(map[string]string{"a": "", "e": "1!"})
	master.wantChanges(&frequent, "[a e] [] false")
	commit()
	master.wantChanges(&frequent, "[e] [a] false")
	master.wantChanges(&frequent, "[] [] false")
	master.wantChanges(&slow, "[c e] [a b] false")

	// Too many unread changes are discarded, and each cursor then receives the complete list again.
	for range minInFlightChanges {
		write("f", asInFlight)
		write("f", asFinished)
	}
	if len(frequent.Log.(*inFlightChangeLog).keys) > 0 {
		t.Errorf("%d keys are kept for readers that have stopped", len(frequent.Log.(*inFlightChangeLog).keys))
	}
	master.wantChanges(&frequent, "[c e] [] true")
	master.wantChanges(&slow, "[c e] [] true")
}

// keysWalkedAfter returns the keys that Walk visits, in that order.
func keysWalkedAfter(n *Named, after string) (keys []string) {
	n.Walk(after, func(e *Entry) bool {
		keys = append(keys, e.Key)
		return true
	})
	return keys
}

func TestWalkEndsWhenItsCallbackReturnsFalse(t *testing.T) {
	a := openMaster(t)
	a.write("1", asFinished, numberedTestKeys(2*walkBatchEntries)...)

	visits := 0
	a.named().Walk("", func(*Entry) bool {
		visits++
		return false
	})
	if visits != 1 {
		t.Errorf("Walk visits %d entries, want 1", visits)
	}
}

func TestWalkVisitsEachEntryOnceWhileRemovalsAreUncommitted(t *testing.T) {
	a := openMaster(t, byQuorum)
	keys := numberedTestKeys(3 * walkBatchEntries)
	a.write("1", asFinished, keys...)
	for _, key := range keys[:100] {
		a.removeUncommitted(key)
	}

	wantKeysInAnyOrder(t, "Walk", keysWalkedAfter(a.named(), ""), keys...)
}

func TestWalkResumesAfterTheGivenKey(t *testing.T) {
	a := openMaster(t, byQuorum)
	a.write("1", asFinished, "a", "b", "c", "d")
	a.removeUncommitted("b")

	order := keysWalkedAfter(a.named(), "")
	for i, key := range order {
		if got, want := keysWalkedAfter(a.named(), key), order[i+1:]; !slices.Equal(got, want) {
			t.Errorf("Walk after %q = %q, want %q", key, got, want)
		}
	}
}

func TestWalkScansOnlyAPartOfALargeIndexUnderOneLock(t *testing.T) {
	const entries = 2 * walkBatchEntries
	a := openMaster(t)
	a.write("1", asFinished, numberedTestKeys(entries)...)

	if found, _ := a.named().nextBatch(nil, 0, walkStart("")); len(found) == entries {
		t.Errorf("the first batch has all %d entries, want about %d", entries, walkBatchEntries)
	}
}

// The first visit ends the work on all entries, so the walk visits only the batch that it has copied already.
func TestWalkInFlightOmitsEntriesThatEndBeforeTheirBatch(t *testing.T) {
	remove := func(n *Named, key string) error { return n.Remove(t.Context(), key) }
	finish := func(n *Named, key string) error { return n.Put(t.Context(), key, nil) }

	for _, tt := range []struct {
		name          string
		entries, size int
		end           func(n *Named, key string) error
		want          int
	}{
		{"small entries that are removed", walkBatchEntries + 1, 1, remove, walkBatchEntries},
		{"small entries that are finished", walkBatchEntries + 1, 1, finish, walkBatchEntries},
		{"large entries that are removed", 2, walkBatchBytes, remove, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := openMaster(t)
			a.write(strings.Repeat("v", tt.size), asInFlight, numberedTestKeys(tt.entries)...)

			visits := 0
			a.named().WalkInFlight("", func(*Entry) bool {
				visits++
				for _, key := range a.named().InFlightKeys() {
					wantCallResult(t, "the end of "+key, tt.end(a.named(), key), nil)
				}
				return true
			})
			if visits != tt.want {
				t.Errorf("the walk visits %d %s, want %d", visits, tt.name, tt.want)
			}
		})
	}
}

func TestWalkInFlightExceptSkipsByTheCommittedValue(t *testing.T) {
	a := openMaster(t, byQuorum)
	a.write("keep", asInFlight, "kept")
	a.write("skip", asInFlight, "skipped", "changing")
	err := a.named().PutInFlight(impatientContext(), "changing", []byte("keep"))
	wantCallResult(t, "PutInFlight", err, context.Canceled)

	var got []string
	skip := func(value []byte) bool { return string(value) == "skip" }
	a.named().WalkInFlightExcept("", skip, func(e *Entry) bool {
		got = append(got, e.Key)
		return true
	})
	wantKeysInAnyOrder(t, "WalkInFlightExcept", got, "kept")
}

func TestWalkInFlightExceptDoesNotCopyASkippedValue(t *testing.T) {
	a := openMaster(t)
	a.write("1", asInFlight, "k")
	stored := a.named().table().peek("k").value()

	calls := 0
	skip := func(value []byte) bool {
		calls++
		if &value[0] != &stored[0] {
			t.Error("skip receives a copy of the value")
		}
		return true
	}

	a.named().WalkInFlightExcept("", skip, func(*Entry) bool { return true })
	if calls == 0 {
		t.Error("skip was not called")
	}
}

func TestScanOfEntriesInFlightIgnoresThoseThatEndMeanwhile(t *testing.T) {
	a := openMaster(t)
	a.write("running", asInFlight, "first", "removed", "finished")
	entries := a.named().table()

	// The scan releases the lock now and then. The first call of skip stands for a writer that gets it.
	var examined []string
	skip := func(value []byte) bool {
		if len(examined) == 0 {
			entries.remove(entries.peek("removed"))
			a.putWithoutLimits(entries, "finished", []byte("done"), a.now(), false)
		}
		examined = append(examined, string(value))
		return true
	}
	a.named().WalkInFlightExcept("", skip, func(*Entry) bool { return true })

	wantKeysInAnyOrder(t, "the examined values", examined, "running")
}

func TestListIsNarrowedByItsArguments(t *testing.T) {
	a := openMaster(t)
	a.write("1", asFinished, "d", "b", "c", "a")
	notB := func(e *Entry) bool { return e.Key != "b" }

	for _, tt := range []struct {
		name  string
		after string
		limit int
		keep  func(*Entry) bool
		want  []string
	}{
		{"after a key", "b", 0, nil, []string{"c", "d"}},
		{"with a limit", "", 2, nil, []string{"a", "b"}},
		{"with a limit that is not reached", "", 5, nil, []string{"a", "b", "c", "d"}},
		{"with a filter and a limit", "", 2, notB, []string{"a", "c"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var got []string
			for _, e := range a.named().List(tt.after, tt.limit, tt.keep) {
				got = append(got, e.Key)
			}
			if !slices.Equal(got, tt.want) {
				t.Errorf("List %s = %q, want %q", tt.name, got, tt.want)
			}
		})
	}
}

func TestKeyStaysInFlightUntilItsEndIsCommitted(t *testing.T) {
	a := openMaster(t, byQuorum)
	a.write("1", asInFlight, "finished", "removed", "updated")
	a.putUncommitted("finished", "2")
	a.removeUncommitted("removed")
	wantCallResult(t, "PutInFlight", a.named().PutInFlight(impatientContext(), "updated", nil), context.Canceled)
	wantKeysInAnyOrder(t, "InFlightKeys before the commit", a.named().InFlightKeys(), "finished", "removed", "updated")

	a.commitWithOwnVote()
	wantKeysInAnyOrder(t, "InFlightKeys after the commit", a.named().InFlightKeys(), "updated")
}

func TestKeysWithPrefixListsCommittedAndUncommittedKeys(t *testing.T) {
	a := openMaster(t, byQuorum)
	a.write("1", asFinished, "run/1", "other/run/2")
	a.commitWithOwnVote()
	a.putUncommitted("run/3", "1")

	wantKeysInAnyOrder(t, "KeysWithPrefix", a.named().KeysWithPrefix("run/"), "run/1", "run/3")
}
