package cache

import (
	"context"
	"slices"
	"strings"
	"testing"
)

// keysWalkedAfter returns the keys that Walk visits, in that order.
func keysWalkedAfter(n *Named, after string) (keys []string) {
	n.Walk(after, func(e *Entry) bool {
		keys = append(keys, e.Key)
		return true
	})
	return keys
}

func TestWalkEndsWhenItsCallbackReturnsFalse(t *testing.T) {
	a := socketlessMaster(t)
	a.write("1", false, numberedTestKeys(2*walkBatchEntries)...)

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
	a := socketlessMaster(t, byQuorum)
	keys := numberedTestKeys(3 * walkBatchEntries)
	a.write("1", false, keys...)
	for _, key := range keys[:100] {
		a.removeUncommitted(key)
	}

	wantKeysInAnyOrder(t, "Walk", keysWalkedAfter(a.named(), ""), keys...)
}

func TestWalkResumesAfterTheGivenKey(t *testing.T) {
	a := socketlessMaster(t, byQuorum)
	a.write("1", false, "a", "b", "c", "d")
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
	a := socketlessMaster(t)
	a.write("1", false, numberedTestKeys(entries)...)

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
		a := socketlessMaster(t)
		a.write(strings.Repeat("v", tt.size), true, numberedTestKeys(tt.entries)...)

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
	}
}

func TestWalkInFlightExceptSkipsByTheCommittedValue(t *testing.T) {
	a := socketlessMaster(t, byQuorum)
	a.write("keep", true, "kept")
	a.write("skip", true, "skipped", "changing")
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
	a := socketlessMaster(t)
	a.write("1", true, "k")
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
	a := socketlessMaster(t)
	a.write("running", true, "first", "removed", "finished")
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
	a := socketlessMaster(t)
	a.write("1", false, "d", "b", "c", "a")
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
		var got []string
		for _, e := range a.named().List(tt.after, tt.limit, tt.keep) {
			got = append(got, e.Key)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("List %s = %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestKeyStaysInFlightUntilItsEndIsCommitted(t *testing.T) {
	a := socketlessMaster(t, byQuorum)
	a.write("1", true, "finished", "removed", "updated")
	a.putUncommitted("finished", "2")
	a.removeUncommitted("removed")
	wantCallResult(t, "PutInFlight", a.named().PutInFlight(impatientContext(), "updated", nil), context.Canceled)
	wantKeysInAnyOrder(t, "InFlightKeys before the commit", a.named().InFlightKeys(), "finished", "removed", "updated")

	a.commitWithOwnVote()
	wantKeysInAnyOrder(t, "InFlightKeys after the commit", a.named().InFlightKeys(), "updated")
}

func TestKeysWithPrefixListsCommittedAndUncommittedKeys(t *testing.T) {
	a := socketlessMaster(t, byQuorum)
	a.write("1", false, "run/1", "other/run/2")
	a.commitWithOwnVote()
	a.putUncommitted("run/3", "1")

	wantKeysInAnyOrder(t, "KeysWithPrefix", a.named().KeysWithPrefix("run/"), "run/1", "run/3")
}
