package cache

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

const entrySize = 16 << 10

// fillMap puts entries until one is refused or evicted, and returns the error.
func fillMap(i *instance, m *Named) (err error) {
	for n := 0; err == nil && i.Status().Maps.Evicted.Count == 0; n++ {
		err = m.Put(i.t.Context(), fmt.Sprint("k", n), make([]byte, entrySize))
	}
	return err
}

// However many messages are written, no entry of a full map is evicted for them.
func TestMessagesNeverCostAnEntry(t *testing.T) {
	system.MostlyWaits(t)
	for _, noEviction := range []bool{false, true} {
		for _, name := range []string{DefaultName, "other"} {
			t.Run(fmt.Sprint(name, " NoEviction=", noEviction), func(t *testing.T) {
				a, b := start(t, "a", asMaps(noEviction)), start(t, "b", asMaps(noEviction))
				a.promote(1)
				b.Follow(a.term(1), a.Addr())

				m, _ := a.Named(name)
				if err := fillMap(a, m); errors.Is(err, ErrMapFull) != noEviction {
					t.Fatalf("the put into a full map returned %v", err)
				}
				entries, before := m.Map().Len(), a.Status().Maps
				if before.Evicted.Count+before.Refused.Count != 1 || entries < 280 {
					t.Errorf("%d entries, and the status is %+v", entries, before)
				}

				// Write messages until those in flight fill the memory.
				var err error
				flying := 0
				for n := 0; err == nil; n++ { // 20 finished messages for each one that stays in flight
					id := fmt.Sprint("m", n)
					_, err = a.named().Write(t.Context(), id, testMessage(id, entrySize), n%21 == 0)
					flying = n / 21
				}
				if !errors.Is(err, ErrNoMemory) || flying < 10 {
					t.Errorf("after %d messages in flight: %v", flying, err)
				}

				if now := m.Map().Len(); now != entries || a.Status().Maps.Evicted.Count != before.Evicted.Count {
					t.Errorf("the map had %d entries, and has %d", entries, now)
				}
				if held, most := a.memory(); held > most {
					t.Errorf("%d bytes are held, more than %d", held, most)
				}
				awaitSameCopy(t, a, b)
			})
		}
	}
}

// A full map can still be changed and emptied, and messages in flight make a put fail rather than evict.
func TestFullMap(t *testing.T) {
	a, ctx := openCache(t, asMaps(refuseWhenFull)), t.Context()
	a.promote(1)
	m := a.named().Map()
	if err := fillMap(a, m); !errors.Is(err, ErrFull) {
		t.Fatal(err)
	}
	value := make([]byte, entrySize)
	if err := errors.Join(m.Put(ctx, "k0", value), m.Remove(ctx, "k1"), m.Put(ctx, "k1", value)); err != nil {
		t.Error(err)
	}

	b := openCache(t, asMaps(evictWhenFull))
	b.promote(1)
	for n := range 200 {
		if _, err := b.named().Write(ctx, fmt.Sprint(n), testMessage(fmt.Sprint(n), entrySize), true); err != nil {
			t.Fatal(err)
		}
	}
	if err := fillMap(b, b.named()); !errors.Is(err, ErrMapFull) || !strings.Contains(err.Error(), "messages") {
		t.Errorf("beside messages in flight: %v", err)
	}
}

func TestMapWithMaxEntries(t *testing.T) {
	a := openCache(t, func(cfg *Config) { asMaps(refuseWhenFull)(cfg); cfg.Caches[0].MaxEntries = 2 })
	a.promote(1)
	for _, id := range []string{"m1", "m2", "m3"} {
		a.put(id, string(testMessage(id, 0)))
	}
	err := fillMap(a, a.named())
	if all, entries := a.named().Len(), a.named().Map().Len(); !errors.Is(err, ErrMapFull) || all != 4 || entries != 2 {
		t.Errorf("%d values, of which %d are entries; %v", all, entries, err)
	}
}

// A smaller limit at the next start costs the messages first, and with NoEviction no entry at all.
func TestMapIsLoadedWhole(t *testing.T) {
	for noEviction, entries := range map[bool]int{false: 300, true: 800} {
		t.Run(fmt.Sprint("noEviction=", noEviction), func(t *testing.T) {
			cfg := Config{Cluster: "test", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0"), Dir: t.TempDir()}
			asMaps(noEviction)(&cfg)
			a := start(t, "a", func(c *Config) { *c = cfg; c.MaxBytes *= 4 })
			a.promote(1)
			for n := range entries {
				a.put(fmt.Sprint("k", n), strings.Repeat("x", entrySize))
			}
			for n := range 200 {
				a.put(fmt.Sprint(n), string(testMessage(fmt.Sprint(n), entrySize)))
			}

			a.stop()
			if got := openCache(t, func(c *Config) { *c = cfg }).named().Map().Len(); got != entries {
				t.Errorf("NoEviction=%v: %d of %d entries were loaded", noEviction, got, entries)
			}
		})
	}
}

// The entries that a map loses at a restart with less memory are counted as evictions.
func TestEvictionsAtTheStartCount(t *testing.T) {
	cfg := Config{Cluster: "test", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0"), Dir: t.TempDir()}
	asMaps(evictWhenFull)(&cfg)
	a := start(t, "a", func(c *Config) { *c = cfg; c.MaxBytes *= 4 })
	a.promote(1)
	const entries = 500
	for n := range entries {
		a.put(fmt.Sprint("k", n), strings.Repeat("x", entrySize))
	}
	a.stop()
	b := openCache(t, func(c *Config) { *c = cfg })
	b.promote(2)
	if left, evicted := b.named().Len(), int(b.Status().Maps.Evicted.Count); evicted == 0 || left+evicted != entries {
		t.Errorf("%d of %d entries are left, and %d count as evicted", left, entries, evicted)
	}
}

// An entry of a map and a message may have the same key. Writing or removing one does not affect the other.
func TestEntryAndMessageWithOneKey(t *testing.T) {
	for _, id := range []string{"o-17", strings.Repeat("x", MaxKey)} {
		for _, messageFirst := range []bool{false, true} {
			a, b, ctx := start(t, "a", asMaps(evictWhenFull)), start(t, "b", asMaps(evictWhenFull)), t.Context()
			a.promote(1)
			b.Follow(a.term(1), a.Addr())

			all, m := a.named(), a.named().Map()
			report := func(size int, inFlight bool) {
				if _, err := all.Write(ctx, id, testMessage(id, size), inFlight); err != nil {
					t.Fatal(err)
				}
			}

			// want checks on both instances the entry's value, and the message's size and state.
			want := func(entry string, size int, inFlight bool) {
				t.Helper()
				awaitSameCopy(t, a, b)
				for _, i := range []*instance{a, b} {
					e, _ := i.named().Map().Get(id)
					msg, _ := i.named().Message(id)
					listed := len(i.named().Map().List("", 0, nil))
					if string(e.Value) != entry || listed != min(1, len(entry)) || i.named().Len() != listed+1 {
						t.Fatalf("the entry is %.20q, want %q; %d are listed", e.Value, entry, listed)
					}
					if !bytes.Equal(msg.Value, testMessage(id, size)) || msg.InFlight != inFlight {
						t.Fatalf("the message is %.20q, in flight %v", msg.Value, msg.InFlight)
					}
				}
			}

			if messageFirst {
				report(1, true)
				_ = m.Remove(ctx, id)
				want("", 1, true)
			}

			if err := m.Swap(ctx, id, nil, []byte("paid")); err != nil {
				t.Fatal(err)
			}
			if !messageFirst {
				report(1, true)
			}
			want("paid", 1, true)

			_ = m.Remove(ctx, id)
			report(2, false)
			want("", 2, false)
		}
	}
}

// The import of a cache.aside asks Replaces, so that it restores an entry beside a message, and the other way round.
func TestReplaces(t *testing.T) {
	a := openCache(t, asMaps(evictWhenFull))
	a.promote(1)
	values := func(id string) [2][]byte { return [2][]byte{[]byte("paid"), testMessage(id, 0)} }
	for kept, id := range []string{"entry", "message"} {
		a.put(id, string(values(id)[kept]))
		for kind, value := range values(id) {
			if got := a.named().Replaces(id, value); got != (kind == kept) {
				t.Errorf("%q replaces the %s: %v", value, id, got)
			}
		}
	}
}

// A master of an earlier release writes a message under its id, and leaves the alternate key alone.
func TestSideKeyAfterAnEarlierRelease(t *testing.T) {
	a := openCache(t, asMaps(evictWhenFull))
	a.promote(1)
	a.put("o", "paid")
	_, _ = a.named().Write(t.Context(), "o", testMessage("o", 1), true)
	a.withReplica(func(r *replica) { r.tables[0].set(r.tables[0].peek("o"), "o", testMessage("o", 2), 0, 0, false) })
	if e, _ := a.named().Message("o"); e.InFlight {
		t.Error("the outdated message counts")
	}
	a.put("o", string(testMessage("o", 3)))
	if n := a.named().Len(); n != 1 {
		t.Errorf("%d values are left, want only the message", n)
	}
}

// A watcher that begins at the position of a listing receives the map's later changes, and no messages.
func TestWatchFromAListing(t *testing.T) {
	a := openCache(t, asMaps(evictWhenFull))
	a.promote(1)
	m := a.named().Map()
	a.put("listed", "1")
	list, at := m.Listing()
	a.put("m", string(testMessage("m", 0)))
	a.put("between", "2")

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	err := m.WatchFrom(ctx, at, func(changes []Change) {
		stop()
		if len(list) != 1 || len(changes) != 1 || changes[0].Key != "between" {
			t.Errorf("listed %v, and then watched %v", list, changes)
		}
	})
	if err != nil {
		t.Error(err)
	}

	// A position that is not in this log is refused.
	for _, foreign := range []Pos{{Epoch: 2, N: at.N}, {Epoch: 1, N: at.N + 100}} {
		if err := m.WatchFrom(ctx, foreign, nil); !errors.Is(err, ErrLagged) {
			t.Errorf("from %v: %v", foreign, err)
		}
	}
}

// A master and its slave exchange Config.Greeting. The welcome carries it behind all other fields.
func TestGreeting(t *testing.T) {
	a := start(t, "a", func(cfg *Config) { cfg.Greeting = "hello" })
	a.promote(1)
	b := start(t, "b", func(cfg *Config) { cfg.NoCopy, cfg.Greeting = true, "hi" })
	b.Follow(a.term(1), a.Addr())
	await(t, "b has caught up", b.CaughtUp)
	if got := a.SlaveGreetings(); len(got) != 1 || got[0] != "hi" {
		t.Errorf("the greetings of the slaves are %q", got)
	}
	if got, other := b.Greeting(a.Instance()), b.Greeting(InstanceID{1}); got != "hello" || other != "" {
		t.Errorf("the greeting is %q, and that of another instance %q", got, other)
	}
	plain := welcome{name: "a"}.marshal()
	if got := (welcome{name: "a", greeting: "hi"}).marshal(); !bytes.Equal(got, append(plain, "\x02\x00\x02hi"...)) {
		t.Errorf("the welcome is %x", got)
	}
}

// An import has the key under which a message was stored at another time.
func TestMessageIsWrittenByItsID(t *testing.T) {
	a := openCache(t, asMaps(evictWhenFull))
	a.promote(1)
	a.put("o", string(testMessage("o", 1)))
	if !a.named().Replaces(alternateKey("o"), testMessage("o", 2)) {
		t.Error("the message under its alternate key counts as another one")
	}
	a.put(alternateKey("o"), string(testMessage("o", 2)))
	if e, _ := a.named().Message("o"); !bytes.Equal(e.Value, testMessage("o", 2)) || a.named().Len() != 1 {
		t.Errorf("the message is %q, among %d values", e.Value, a.named().Len())
	}
}

func TestOnlyTheCacheThatMapsNamesIsInternal(t *testing.T) {
	if openCache(t).named().IsInternal() {
		t.Error("a cache is internal without Config.Maps")
	}

	a := openCache(t, asMaps(evictWhenFull), func(cfg *Config) { cfg.Maps.Internal = "other" })
	for name, want := range map[string]bool{"other": true, DefaultName: false} {
		t.Run(name, func(t *testing.T) {
			if got := a.cacheNamed(name).IsInternal(); got != want {
				t.Errorf("IsInternal of %s = %v, want %v", name, got, want)
			}
		})
	}
}

func TestReserveForMessagesTakesAnEighthOfTheRoomOfMaps(t *testing.T) {
	a := openMaster(t, asMaps(evictWhenFull), func(cfg *Config) { cfg.Maps.Reserve = false })
	want := a.Status().Maps.Room / 8 * 7

	a.named().ReserveForMessages()
	if got := a.Status().Maps.Room; got != want {
		t.Errorf("room of the maps = %d, want %d", got, want)
	}
}

func TestMapEvictsEntriesToKeepTheReserveFree(t *testing.T) {
	a := openMaster(t, asMaps(evictWhenFull))

	// Six of these entries fit into the memory, but not into the room of the maps.
	a.write(strings.Repeat("v", 900<<10), asFinished, numberedTestKeys(6)...)
	wantKeysInAnyOrder(t, "the keys", a.named().KeysWithPrefix(""), "1", "2", "3", "4", "5")
}

// Messages never evict the entries of a map.
func TestMessagesCannotGrowIntoTheMemoryOfMaps(t *testing.T) {
	for factor, want := range map[int64]bool{3: true, 4: false} {
		t.Run(fmt.Sprint("factor=", factor), func(t *testing.T) {
			a := openMaster(t, asMaps(evictWhenFull))
			a.write(strings.Repeat("v", 1<<20), asFinished, "a", "b", "c")
			a.write(string(testMessage("order", 900<<10)), asInFlight, "order")

			// The limit is 6 MiB.

			if got := a.named().CanGrow(factor); got != want {
				t.Errorf("CanGrow(%d) = %v, want %v", factor, got, want)
			}
		})
	}
}

func TestOnlyTheMapViewOfTheDefaultCacheHidesMessages(t *testing.T) {
	maps := openMaster(t, asMaps(evictWhenFull))
	for _, tt := range []struct {
		name string
		view *Named
		want bool
	}{
		{"the default cache", maps.named(), true},
		{"its map", maps.named().Map(), false},
		{"another map", maps.cacheNamed("other").Map(), true},
		{"a view without Config.Maps", openMaster(t).named().Map(), true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			wantCallResult(t, "Put", tt.view.Put(t.Context(), "order", testMessage("order", 0)), nil)
			if _, found := tt.view.Get("order"); found != tt.want {
				t.Errorf("%s shows the message = %v, want %v", tt.name, found, tt.want)
			}
		})
	}
}

func TestMapRemovesItsEntriesButNoMessage(t *testing.T) {
	a := openMaster(t, asMaps(evictWhenFull))
	a.put("entry", "1")
	a.put("order", string(testMessage("order", 0)))

	for _, key := range []string{"entry", "order"} {
		wantCallResult(t, "Remove", a.named().Map().Remove(t.Context(), key), nil)
	}
	wantKeysInAnyOrder(t, "the keys after the map's removals", a.named().KeysWithPrefix(""), "order")

	wantCallResult(t, "Remove", a.named().Remove(t.Context(), "order"), nil)
	wantKeysInAnyOrder(t, "the keys after the cache's removal", a.named().KeysWithPrefix(""))
}

func TestMessageIsStoredBesideAnEntryWithItsKey(t *testing.T) {
	a := openMaster(t, asMaps(evictWhenFull))
	a.put("k", "entry")
	a.put("k", string(testMessage("k", 0)))

	if got, _ := a.named().Map().Get("k"); string(got.Value) != "entry" {
		t.Errorf("value of the entry = %q, want %q", got.Value, "entry")
	}
	if !a.named().HasMessage("k") {
		t.Error("the message is missing")
	}
}

func TestOnlyAMapsSwapTreatsAMessageAsMissing(t *testing.T) {
	a := openMaster(t, asMaps(evictWhenFull))
	a.put("k", string(testMessage("k", 0)))

	wantCallResult(t, "Swap in the cache", a.named().Swap(t.Context(), "k", nil, []byte("1")), ErrChanged)
	wantCallResult(t, "Swap in the map", a.named().Map().Swap(t.Context(), "k", nil, []byte("1")), nil)
}

func TestEntryReplacesOnlyAnotherEntry(t *testing.T) {
	for key, want := range map[string]bool{"entry": true, "order": false, "missing": false} {
		t.Run(key, func(t *testing.T) {
			a := openMaster(t, asMaps(evictWhenFull))
			a.put("entry", "1")
			a.put("order", string(testMessage("order", 0)))

			if got := a.named().Replaces(key, []byte("2")); got != want {
				t.Errorf("Replaces(%q) = %v, want %v", key, got, want)
			}
		})
	}
}

func TestHasMessageIgnoresExpiredAndUncommittedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openMaster(t, byQuorum, withDefaultSpec(Spec{Synchronous: true, TimeToLive: time.Minute}))
		a.write("1", asFinished, "expired")
		a.write("1", asInFlight, "running")
		time.Sleep(time.Minute)
		a.write("1", asFinished, "finished")
		wantCallResult(t, "PutInFlight", a.named().PutInFlight(impatientContext(), "new", nil), context.Canceled)

		var got []string
		for _, id := range []string{"expired", "running", "finished", "new", "missing"} {
			if a.named().HasMessage(id) {
				got = append(got, id)
			}
		}
		wantKeysInAnyOrder(t, "the messages that HasMessage finds", got, "running", "finished")
	})
}

func TestHasMessageDoesNotCopyAMessageInFlight(t *testing.T) {
	a := openMaster(t)
	a.write(strings.Repeat("v", 1000), asInFlight, "order")
	n := a.named()

	if got := testing.AllocsPerRun(100, func() { n.HasMessage("order") }); got != 0 {
		t.Errorf("HasMessage allocates %v times, want 0", got)
	}
}
