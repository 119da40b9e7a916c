package cache

import (
	"slices"
	"strings"
	"testing"
)

func TestEntryKeepsItsMemoryUnlessTheValueDoesNotFitOrWastesIt(t *testing.T) {
	const capacity = 1000
	for _, tt := range []struct {
		name       string
		prefix     string
		size       int
		inFlight   bool
		wantReused bool
	}{
		{"a smaller value", "", capacity / 2, false, true},
		{"a larger value", "", capacity + 1, false, false},
		{"a tiny value", "", 10, false, false},
		{"a smaller message in flight", "orders:", capacity / 2, true, true},
		{"a smaller finished message", "orders:", capacity / 2, false, false},
		{"a finished message of the same size", "orders:", capacity, false, true},
	} {
		c := newStoreCopy(t, storeWorkflows)
		old := c.begin("k", strings.Repeat("v", capacity))

		value := tt.prefix + strings.Repeat("w", tt.size-len(tt.prefix))
		e := c.logWrite(c.defaultTable(), "k", value, 0, tt.inFlight)
		if reused := e == old; reused != tt.wantReused {
			t.Errorf("%s: reused = %v, want %v", tt.name, reused, tt.wantReused)
		}
	}
}

func TestWritesDuringABackupLeaveItsEntriesUnchanged(t *testing.T) {
	c := newStoreCopy(t)
	shared := c.finish("k", "old")
	c.defaultTable().openViews++

	c.finish("k", "new")
	c.finish("added", "v")

	if got := string(shared.value()); got != "old" {
		t.Errorf("the backup reads %q, want the old value", got)
	}
	if k, added := c.current("k"), c.current("added"); k != "new" || added != "v" {
		t.Errorf("the table has %q and %q, want the new values", k, added)
	}
}

func TestCopiesWithDifferentValuesHaveDifferentVersionsAndDigests(t *testing.T) {
	a, b := newStoreCopy(t), newStoreCopy(t)
	if x, y := a.finish("k", "a").version(), b.finish("k", "b").version(); x == y {
		t.Errorf("both entries have the version %+v", x)
	}
	if x, y := sumsOf(a.replica), sumsOf(b.replica); x.contents == y.contents {
		t.Errorf("both copies have the digest %+v", x)
	}
}

func TestMissingEntryHasTheZeroVersion(t *testing.T) {
	if got := newTable(Spec{}).peek("k").version(); got != (Version{}) {
		t.Errorf("version = %+v, want the zero value", got)
	}
}

func TestIndexDistinguishesKeysWithEqualHashes(t *testing.T) {
	x := new(index)
	x.add(newEntry("a", 0))

	if e := x.find(hashOf("a"), "b"); e != nil {
		t.Errorf("a lookup of b finds %q", e.key())
	}
}

func TestTableCountsOnlyTheKeysOfRuns(t *testing.T) {
	x := newTable(Spec{})
	for _, key := range []string{"flow/orders/1", "flow/orders/2", "flow/no id", "plain"} {
		x.set(nil, key, nil, 1, 0, false)
	}

	if len(x.runsByWorkflow) != 1 || *x.runsByWorkflow["orders"] != 2 {
		t.Errorf("runs = %v, want only 2 of the workflow orders", x.runsByWorkflow)
	}
}

func TestSlotOfARemovedEntryIsReused(t *testing.T) {
	x := newTable(Spec{})
	removed := x.set(nil, "removed", nil, 1, 0, false)
	want := removed.slot
	x.remove(removed)

	if got := x.set(nil, "added", nil, 2, 0, false).slot; got != want {
		t.Errorf("slot = %d, want %d", got, want)
	}
}

func TestReadsAloneDoNotGrowTheListOfDeferredUses(t *testing.T) {
	x := newTable(Spec{})
	x.set(nil, "k", nil, 1, 0, false)
	for range 2 * maxDeferredUses {
		x.get("k")
	}

	if got := len(x.slots.recentlyUsed); got > maxDeferredUses {
		t.Errorf("%d uses are deferred, want at most %d", got, maxDeferredUses)
	}
}

func TestReadDoesNotMakeAnEntryInFlightEvictable(t *testing.T) {
	x := newTable(Spec{})
	x.set(nil, "k", nil, 1, 0, true)
	x.get("k")

	if e := x.entryToEvict(); e != nil {
		t.Errorf("%q would be evicted", e.key())
	}
}

func TestTableAccountsForEntriesOnlyWhileTheyAreInFlight(t *testing.T) {
	c := newStoreCopy(t)
	x := c.defaultTable()
	c.begin(PartPrefix+"finished", "v")
	want := c.begin(PartPrefix+"1", "v").memory() + c.begin("k", "v").memory()
	c.finish(PartPrefix+"finished", "v")

	if len(x.inFlight) != 2 || x.partEntries != 1 || x.inFlightMemory != want {
		t.Errorf("in flight are %d entries with %d parts and %d bytes, want 2, 1 and %d",
			len(x.inFlight), x.partEntries, x.inFlightMemory, want)
	}
}

func TestChangeLogListsOnlyKeysThatBeginOrCeaseToBeInFlight(t *testing.T) {
	c := newStoreCopy(t)
	x := c.defaultTable()
	c.finish("finished twice", "v")
	c.finish("begun again", "v")
	c.begin("continued", "v")
	c.begin("ended", "v")
	c.begin("removed", "v")
	x.inFlightChanges = new(inFlightChangeLog)

	c.finish("finished twice", "v")
	c.begin("begun again", "v")
	c.begin("continued", "v")
	c.finish("ended", "v")
	x.remove(x.peek("removed"))
	x.remove(x.peek("finished twice"))

	if got, want := x.inFlightChanges.keys, []string{"begun again", "ended", "removed"}; !slices.Equal(got, want) {
		t.Errorf("changes = %q, want %q", got, want)
	}
}

func TestTableRemembersWhenItsNewestRemovedMessageWasFinished(t *testing.T) {
	c := newStoreCopy(t, storeWorkflows)
	x := c.defaultTable()
	x.remove(c.logWrite(x, "message", "orders:done", 10, false))
	x.remove(c.logWrite(x, "entry", "plain", 20, false))

	if !x.hasRemovedMessage || x.newestRemovedFinishedAt != 10 {
		t.Errorf("removed = %v at %d ms, want true at 10 ms", x.hasRemovedMessage, x.newestRemovedFinishedAt)
	}
}

func TestFinishedEntryDoesNotStandForTheSameValueInFlight(t *testing.T) {
	for _, tt := range []struct{ storedInFlight, soughtInFlight, want bool }{
		{false, false, true},
		{false, true, false},
		{true, false, true},
		{true, true, true},
	} {
		x := newTable(Spec{})
		x.set(nil, "k", []byte("v"), 1, 0, tt.storedInFlight)

		if got := x.hasValue("k", []byte("v"), tt.soughtInFlight); got != tt.want {
			t.Errorf("%+v: has the value = %v", tt, got)
		}
	}
}

func TestOnlyAnEntryInFlightNamesItsDivergedEntry(t *testing.T) {
	for _, inFlight := range []bool{false, true} {
		c := newStoreCopy(t)
		x := c.defaultTable()
		c.list(storeDiverged("k", "diverged", false))

		public := x.toPublicEntry(c.logWrite(x, "k", "v", 0, inFlight), "k", nil, 0)
		if got := public.Orphan != nil; got != inFlight {
			t.Errorf("with in flight = %v, the entry names a diverged one = %v", inFlight, got)
		}
	}
}
