package cache

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"pgregory.net/rapid"
)

func TestEvictsTheLeastRecentlyUsed(t *testing.T) {
	a := start(t, "a", func(cfg *Config) { cfg.Caches = []Spec{{Name: DefaultName, MaxEntries: 3, Eternal: true}} })
	a.promote(1)
	for _, k := range []string{"a", "b", "c"} {
		a.put(k, k)
	}

	a.named().Get("a")
	if err := a.named().PutInFlight(t.Context(), "flying", nil); err != nil {
		t.Fatal(err)
	}

	// Entry d evicts b, and e evicts a. The entry in flight does not count.
	a.put("d", "d")
	a.put("c", "again")
	a.put("e", "e")

	got := fmt.Sprint(a.contents())
	if want := "map[c:again d:d e:e flying:]"; got != want {
		t.Fatalf("%s, want %s", got, want)
	}
	if n := a.Status().Counters.Evictions; n != 2 {
		t.Fatalf("%d evictions, want 2", n)
	}
}

// After random removals, reads and writes, a table evicts in the same order as a plain list of the least recently used
// keys.
func TestEvictsInOrder(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		limit := rapid.IntRange(1, 300).Draw(t, "most")
		x := newTable(Spec{MaxEntries: limit, Eternal: true})

		var order []string // the least recently used first
		markUsed := func(key string) {
			order = append(slices.DeleteFunc(order, func(k string) bool { return k == key }), key)
		}

		isInFlight := map[string]bool{}
		keys := rapid.StringMatching("[a-z]{1,2}")
		for range rapid.IntRange(1, 1000).Draw(t, "steps") {
			key := keys.Draw(t, "key")
			switch rapid.IntRange(0, 9).Draw(t, "what") {
			case 0: // The key is removed.
				if e := x.get(key); e != nil {
					x.remove(e)
					order = slices.DeleteFunc(order, func(k string) bool { return k == key })
					delete(isInFlight, key)
				}
			case 1, 2: // The key is read.
				if x.get(key) != nil && !isInFlight[key] {
					markUsed(key)
				}
			case 3: // All finished keys are read, which reverses their order.
				for _, key := range slices.Backward(slices.Clone(order)) {
					x.get(key)
					markUsed(key)
				}
			default: // The key is written, now and then in flight.
				inFlight := rapid.IntRange(0, 9).Draw(t, "in flight") == 0
				x.set(x.get(key), key, nil, 1, 1, inFlight)
				if isInFlight[key] = inFlight; inFlight {
					order = slices.DeleteFunc(order, func(k string) bool { return k == key })
				} else {
					markUsed(key)
				}
			}

			for e := x.victimForCountLimit(); e != nil; e = x.victimForCountLimit() {
				if e.key() != order[0] {
					t.Fatalf("evicted key = %q, want %q", e.key(), order[0])
				}
				x.remove(e)
				order = order[1:]
			}

			if e := x.slots.oldest(); e != nil && e.key() != order[0] {
				t.Fatalf("next key to evict = %q, want %q", e.key(), order[0])
			}
			if x.finishedCount() != len(order) || len(order) > limit {
				t.Fatalf("%d entries, want %d, at most %d", x.finishedCount(), len(order), limit)
			}
		}
	})
}

// The first entries are read once, and the later ones never. Those reads are older than the later writes, so the first
// entries are still evicted first.
func TestAnOldUseIsNoUse(t *testing.T) {
	const limit, readOnce, total = 10_000, 6000, 11_000
	x := newTable(Spec{MaxEntries: limit, Eternal: true})
	put := func(n int) { x.set(x.get(fmt.Sprint(n)), fmt.Sprint(n), nil, 1, 1, asFinished) }
	for n := range readOnce {
		put(n)
		x.get(fmt.Sprint(n))
	}

	for n := readOnce; n < total; n++ {
		put(n)
		for e := x.victimForCountLimit(); e != nil; e = x.victimForCountLimit() {
			x.remove(e)
		}
	}

	for n := range total {
		if exists := x.peek(fmt.Sprint(n)) != nil; exists != (n >= total-limit) {
			t.Fatalf("entry %d exists = %v, want %v", n, exists, !exists)
		}
	}
}

// A replicated update counts as a use, so a successor does not evict that entry first.
func TestAPromotedSlaveKnowsWhatWasUsed(t *testing.T) {
	few := func(cfg *Config) { cfg.Caches = []Spec{{Name: DefaultName, MaxEntries: 3, Eternal: true}} }
	master, successor := start(t, "a", few), start(t, "b", few)
	master.promote(1)
	successor.Follow(master.term(1), master.Addr())

	// The second put of a makes b the least recently used key.
	for _, k := range []string{"a", "b", "c", "a"} {
		master.put(k, k)
	}
	awaitSameCopy(t, master, successor)

	master.stop()
	successor.promote(2)
	successor.put("d", "d")
	if got := fmt.Sprint(successor.contents()); got != "map[a:a c:c d:d]" {
		t.Fatalf("contents = %s, want a, c and d", got)
	}
}

// A finished entry expires within three ticks after its time to live or to idle. An entry in flight never expires.
func TestExpiry(t *testing.T) {
	now := int64(0)
	for _, tt := range []struct {
		name string
		spec Spec
		use  int64 // when the entry is read, in ms after its write; 0 means never
		ends int64 // when the entry expires, in ms; 0 means never
	}{
		{"to live", Spec{TimeToLive: time.Second}, 500, 1000},
		{"to idle", Spec{TimeToIdle: time.Second}, 0, 1000},
		{"to idle, used", Spec{TimeToIdle: time.Second}, 700, 1700},
		{"both", Spec{TimeToIdle: time.Second, TimeToLive: 1500 * time.Millisecond}, 700, 1500},
		{"eternal", Spec{TimeToIdle: time.Second, TimeToLive: time.Second, Eternal: true}, 0, 0},
		{"longer than the wheel", Spec{TimeToLive: 5 * wheelSize * wheelTick * time.Millisecond / 2}, 0,
			5 * wheelSize * wheelTick / 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			x := newTable(tt.spec)
			x.set(nil, "k", nil, 1, now, asFinished)
			x.set(nil, "flying", nil, 2, now, asInFlight)

			for ms := int64(0); ms < 3*wheelSize*wheelTick; ms += 50 {
				if ms == tt.use && ms > 0 {
					x.get("k").usedAt = ms
				}

				ended := false
				x.sweepExpired(ms, func(e *entry) {
					if e.key() != "k" {
						t.Fatal("an entry in flight expired")
					}
					ended = true
					x.remove(e)
				})

				if ended {
					if tt.ends == 0 || ms < tt.ends || ms > tt.ends+3*wheelTick {
						t.Fatalf("the entry expired at %d ms, want %d", ms, tt.ends)
					}
					return
				}
			}
			if tt.ends != 0 {
				t.Fatalf("the entry never expired, want it to at %d ms", tt.ends)
			}
		})
	}
}

// The expiry wheel forgets an entry when that is removed, and not only when it would have expired.
func TestTheWheelForgets(t *testing.T) {
	for name, change := range map[string]func(x *table, i int){
		// A snapshot can bring older entries after newer ones.
		"older":   func(x *table, i int) { x.remove(x.set(nil, fmt.Sprint(i), nil, 1, int64(1000-i), asFinished)) },
		"removed": func(x *table, i int) { x.remove(x.set(nil, fmt.Sprint(i), nil, 1, 1, asFinished)) },
		"evicted": func(x *table, i int) {
			x.set(nil, fmt.Sprint(i), nil, 1, 1, asFinished)
			for e := x.victimForCountLimit(); e != nil; e = x.victimForCountLimit() {
				x.remove(e)
			}
		},
		"moved": func(x *table, i int) { x.set(x.get("k"), "k", make([]byte, 1000*(i%2)), 1, 1, asFinished) },
	} {
		t.Run(name, func(t *testing.T) {
			x := newTable(Spec{TimeToLive: time.Hour, MaxEntries: 10})
			for i := range 1000 {
				change(x, i)
				listed := len(slices.Concat(x.expiryWheel.slotsByTick[:]...))
				if listed > 12 {
					t.Fatalf("step %d: the wheel has %d checks for %d entries, want at most 12", i, listed, x.len())
				}
			}

			x.sweepExpired(2*time.Hour.Milliseconds(), func(e *entry) { x.remove(e) })
			listed := len(slices.Concat(x.expiryWheel.slotsByTick[:]...))
			if x.len() != 0 || listed != 0 || x.memory != 0 {
				t.Fatalf("%d entries, %d checks and %d bytes are left, want none", x.len(), listed, x.memory)
			}
		})
	}
}

// An empty value is nil. If the key fills the entry's memory, a slice behind it would point into another allocation.
func TestEmptyValue(t *testing.T) {
	for size := range 100 {
		e := newEntry(strings.Repeat("k", size), 0)
		e.setValue(nil)
		if v := e.value(); v != nil || len(e.key()) != size {
			t.Fatalf("got the value %v and a key of %d bytes, want nil and %d", v, len(e.key()), size)
		}
	}
}

// A new master's clock can be far ahead of the last one's, or far behind. Entries written in the moment of the
// change expire late, but by one turn of the wheel at the most.
func TestExpiryAfterTheClockJumped(t *testing.T) {
	const year = 365 * 24 * 3600 * 1000
	for _, now := range []int64{year, 0} {
		x := newTable(Spec{TimeToLive: time.Second})
		beforeJump := year - now
		x.sweepExpired(beforeJump, nil)
		x.set(nil, "k", nil, 1, now, asFinished)

		expiredAt := int64(0)
		for ms := now; expiredAt == 0 && ms < now+3*wheelSize*wheelTick; ms += wheelTick {
			x.sweepExpired(ms, func(e *entry) { expiredAt = ms; x.remove(e) })
		}

		if late := expiredAt - now - time.Second.Milliseconds(); late < 0 || late > (wheelSize+3)*wheelTick {
			t.Errorf("written at %d ms and expired at %d, want 1 s later plus at most a turn", now, expiredAt)
		}
	}
}

// Entries that expire much later move from one list of the wheel to the next. The lists that they have left
// keep no memory.
func TestTheWheelKeepsNoEmptyLists(t *testing.T) {
	const entries = 1000
	x := newTable(Spec{TimeToLive: 30 * 24 * time.Hour})
	for i := range entries {
		x.set(nil, fmt.Sprint(i), nil, 1, 1, asFinished)
	}

	for now := int64(0); now < time.Hour.Milliseconds(); now += wheelTick {
		for !x.sweepExpired(now, nil) {
		}
	}

	room := 0
	for _, list := range x.expiryWheel.slotsByTick {
		room += cap(list)
	}
	if room > 2*entries {
		t.Errorf("the wheel has room for %d entries after an hour, and the table has %d", room, entries)
	}
}

// BenchmarkTable measures the table's share of a put.
func BenchmarkTable(b *testing.B) {
	for _, keys := range []int{1_000, 100_000} {
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			t := newTable(Spec{Name: "a", MaxEntries: 100_000, Eternal: true})
			value := make([]byte, 200)
			order := rand.New(rand.NewPCG(1, 2))
			for i := range keys {
				t.set(nil, numberedKey(i), value, uint64(i), 1, asFinished)
			}
			n := uint64(0)
			for b.Loop() {
				n++
				key := numberedKey(order.IntN(keys))
				t.set(t.get(key), key, value, n, 1, asFinished)
			}
		})
	}
}

// An entry of 1,000 bytes is overwritten. Its memory is reused for a value of half that size, unless the value is a
// finished message.
func TestEntryKeepsItsMemoryUnlessTheValueDoesNotFitOrWastesIt(t *testing.T) {
	const capacity = 1000
	for _, tt := range []struct {
		name       string
		prefix     string
		size       int
		inFlight   bool
		wantReused bool
	}{
		{"a smaller value", "", capacity / 2, asFinished, true},
		{"a larger value", "", capacity + 1, asFinished, false},
		{"a tiny value", "", 10, asFinished, false},
		{"a smaller message in flight", "orders:", capacity / 2, asInFlight, true},
		{"a smaller finished message", "orders:", capacity / 2, asFinished, false},
		{"a finished message of the same size", "orders:", capacity, asFinished, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newStoreCopy(t, withWorkflowPrefixes)
			old := c.begin("k", strings.Repeat("v", capacity))

			value := tt.prefix + strings.Repeat("w", tt.size-len(tt.prefix))
			e := c.logWrite(c.defaultTable(), "k", value, 0, tt.inFlight)
			if reused := e == old; reused != tt.wantReused {
				t.Errorf("reused = %v, want %v", reused, tt.wantReused)
			}
		})
	}
}

func TestWritesDuringABackupLeaveItsEntriesUnchanged(t *testing.T) {
	c := newStoreCopy(t)
	shared := c.finish("k", "old")
	c.defaultTable().openViews++ // A backup begins.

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
	if got := newTable(Spec{}).peek("k").version(); got != (cachetypes.Version{}) {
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

// A run of a durable workflow has a key of the form flow/WORKFLOW/ID.
func TestTableCountsOnlyTheKeysOfRuns(t *testing.T) {
	x := newTable(Spec{})
	for _, key := range []string{"flow/orders/1", "flow/orders/2", "flow/no id", "plain"} {
		x.set(nil, key, nil, 1, 0, asFinished)
	}

	if len(x.runsByWorkflow) != 1 || *x.runsByWorkflow["orders"] != 2 {
		t.Errorf("runs = %v, want only 2 of the workflow orders", x.runsByWorkflow)
	}
}

func TestSlotOfARemovedEntryIsReused(t *testing.T) {
	x := newTable(Spec{})
	removed := x.set(nil, "removed", nil, 1, 0, asFinished)
	want := removed.slot
	x.remove(removed)

	if got := x.set(nil, "added", nil, 2, 0, asFinished).slot; got != want {
		t.Errorf("slot = %d, want %d", got, want)
	}
}

func TestReadsAloneDoNotGrowTheListOfDeferredUses(t *testing.T) {
	x := newTable(Spec{})
	x.set(nil, "k", nil, 1, 0, asFinished)
	for range 2 * maxDeferredUses {
		x.get("k")
	}

	if got := len(x.slots.recentlyUsed); got > maxDeferredUses {
		t.Errorf("%d uses are deferred, want at most %d", got, maxDeferredUses)
	}
}

func TestReadDoesNotMakeAnEntryInFlightEvictable(t *testing.T) {
	x := newTable(Spec{})
	x.set(nil, "k", nil, 1, 0, asInFlight)
	x.get("k")

	if e := x.entryToEvict(); e != nil {
		t.Errorf("%q would be evicted", e.key())
	}
}

// Three entries begin, two of them with the key of a part. One of the parts is then finished, and no longer counts.
func TestTableAccountsForEntriesOnlyWhileTheyAreInFlight(t *testing.T) {
	c := newStoreCopy(t)
	x := c.defaultTable()
	c.begin(cachetypes.PartPrefix+"finished", "v")
	want := c.begin(cachetypes.PartPrefix+"1", "v").memory() + c.begin("k", "v").memory()
	c.finish(cachetypes.PartPrefix+"finished", "v")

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

// A message from 10 ms and a plain entry from 20 ms are removed. Only the message counts.
func TestTableRemembersWhenItsNewestRemovedMessageWasFinished(t *testing.T) {
	c := newStoreCopy(t, withWorkflowPrefixes)
	x := c.defaultTable()
	x.remove(c.logWrite(x, "message", "orders:done", 10, asFinished))
	x.remove(c.logWrite(x, "entry", "plain", 20, asFinished))

	if !x.hasRemovedMessage || x.newestRemovedFinishedAt != 10 {
		t.Errorf("removed = %v at %d ms, want true at 10 ms", x.hasRemovedMessage, x.newestRemovedFinishedAt)
	}
}

func TestSameValueInAnotherStateDiffers(t *testing.T) {
	for _, tt := range []struct{ storedInFlight, soughtInFlight, want bool }{
		{false, false, true},
		{false, true, false},
		{true, false, false},
		{true, true, true},
	} {
		t.Run(fmt.Sprintf("stored=%v,sought=%v", tt.storedInFlight, tt.soughtInFlight), func(t *testing.T) {
			x := newTable(Spec{})
			x.set(nil, "k", []byte("v"), 1, 0, tt.storedInFlight)

			if got := x.hasValue("k", []byte("v"), tt.soughtInFlight); got != tt.want {
				t.Errorf("hasValue = %v, want %v", got, tt.want)
			}
		})
	}
}

// A key has a current entry and a diverged one. Entry.Orphan points to the latter only while the former is in flight.
func TestOnlyAnEntryInFlightNamesItsDivergedEntry(t *testing.T) {
	for _, inFlight := range []bool{false, true} {
		c := newStoreCopy(t)
		x := c.defaultTable()
		c.list(storeDiverged("k", "diverged", asFinished))

		public := x.toPublicEntry(c.logWrite(x, "k", "v", 0, inFlight), "k", nil, 0)
		if got := public.Orphan != nil; got != inFlight {
			t.Errorf("in flight = %v: Orphan is set = %v, want %v", inFlight, got, inFlight)
		}
	}
}
