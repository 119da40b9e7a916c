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
			t.Run(fmt.Sprint(name, " noEviction=", noEviction), func(t *testing.T) {
				master, slave := start(t, "a", asMaps(noEviction)), start(t, "b", asMaps(noEviction))
				master.promote(1)
				slave.Follow(master.term(1), master.Addr())

				m, _ := master.Named(name)
				if err := fillMap(master, m); errors.Is(err, ErrMapFull) != noEviction {
					t.Fatalf("put into a full map = %v, want ErrMapFull exactly if Evict is not set", err)
				}
				entries, before := m.Map().Len(), master.Status().Maps
				if before.Evicted.Count+before.Refused.Count != 1 || entries < 280 {
					t.Errorf("got %d entries and %+v, want at least 280 and one eviction or refusal", entries, before)
				}

				// Write messages until those in flight fill the memory.
				var err error
				inFlight := 0
				for n := 0; err == nil; n++ { // 20 finished messages for each one that stays in flight
					id := fmt.Sprint("m", n)
					_, err = master.named().Write(t.Context(), id, testMessage(id, entrySize), n%21 == 0)
					inFlight = n / 21
				}
				if !errors.Is(err, ErrNoMemory) || inFlight < 10 {
					t.Errorf("got %v after %d messages in flight, want ErrNoMemory after at least 10", err, inFlight)
				}

				if now := m.Map().Len(); now != entries || master.Status().Maps.Evicted.Count != before.Evicted.Count {
					t.Errorf("the map has %d entries, want %d and no further eviction", now, entries)
				}
				if held, most := master.memory(); held > most {
					t.Errorf("%d bytes are held, more than %d", held, most)
				}
				awaitSameCopy(t, master, slave)
			})
		}
	}
}

// A full map can still be changed and emptied, and messages in flight make a put fail rather than evict.
func TestFullMap(t *testing.T) {
	refusing, ctx := openCache(t, asMaps(refuseWhenFull)), t.Context()
	refusing.promote(1)
	m := refusing.named().Map()
	if err := fillMap(refusing, m); !errors.Is(err, ErrFull) {
		t.Fatalf("filling the map = %v, want %v", err, ErrFull)
	}

	value := make([]byte, entrySize)
	if err := errors.Join(m.Put(ctx, "k0", value), m.Remove(ctx, "k1"), m.Put(ctx, "k1", value)); err != nil {
		t.Errorf("changing the full map = %v, want nil", err)
	}

	// This map may evict, but messages in flight take half of the memory.
	evicting := openCache(t, asMaps(evictWhenFull))
	evicting.promote(1)
	for n := range 200 {
		id := fmt.Sprint(n)
		if _, err := evicting.named().Write(ctx, id, testMessage(id, entrySize), asInFlight); err != nil {
			t.Fatal(err)
		}
	}

	err := fillMap(evicting, evicting.named())
	if !errors.Is(err, ErrMapFull) || !strings.Contains(err.Error(), "messages") {
		t.Errorf("filling the map = %v, want an ErrMapFull that mentions the messages", err)
	}
}

// MaxEntries limits a map's entries and the messages separately. With a limit of 2, the cache keeps two of three
// messages, and refuses the third entry.
func TestMapWithMaxEntries(t *testing.T) {
	a := openCache(t, func(cfg *Config) { asMaps(refuseWhenFull)(cfg); cfg.Caches[0].MaxEntries = 2 })
	a.promote(1)
	for _, id := range []string{"m1", "m2", "m3"} {
		a.put(id, string(testMessage(id, 0)))
	}

	err := fillMap(a, a.named())
	if all, entries := a.named().Len(), a.named().Map().Len(); !errors.Is(err, ErrMapFull) || all != 4 || entries != 2 {
		t.Errorf("got %d values, %d of them entries, and %v, want 4, 2 and %v", all, entries, err, ErrMapFull)
	}
}

// An instance with a map and 200 messages restarts with a quarter of its memory. It drops messages first, so a map of
// 300 entries stays whole. Without Evict, even a map of 800 entries does, although it exceeds the limit.
func TestMapIsLoadedWhole(t *testing.T) {
	t.Parallel()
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
				t.Errorf("noEviction=%v: %d of %d entries were loaded", noEviction, got, entries)
			}
		})
	}
}

// The entries that a map loses at a restart with less memory are counted as evictions.
func TestEvictionsAtTheStartCount(t *testing.T) {
	cfg := Config{Cluster: "test", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0"), Dir: t.TempDir()}
	asMaps(evictWhenFull)(&cfg)
	large := start(t, "a", func(c *Config) { *c = cfg; c.MaxBytes *= 4 })
	large.promote(1)

	const entries = 500
	for n := range entries {
		large.put(fmt.Sprint("k", n), strings.Repeat("x", entrySize))
	}

	large.stop()
	small := openCache(t, func(c *Config) { *c = cfg })
	small.promote(2)

	left, evicted := small.named().Len(), int(small.Status().Maps.Evicted.Count)
	if evicted == 0 || left+evicted != entries {
		t.Errorf("%d entries are left and %d evicted, want some evictions and a sum of %d", left, evicted, entries)
	}
}

// An entry of a map and a message may have the same key. Writing or removing one does not affect the other.
func TestEntryAndMessageWithOneKey(t *testing.T) {
	const firstSize, secondSize = 1, 2 // The size distinguishes the two versions of the message.
	const noEntry = ""

	for _, id := range []string{"o-17", strings.Repeat("x", MaxKey)} {
		for _, messageFirst := range []bool{false, true} {
			a, b, ctx := start(t, "a", asMaps(evictWhenFull)), start(t, "b", asMaps(evictWhenFull)), t.Context()
			a.promote(1)
			b.Follow(a.term(1), a.Addr())

			all, mapView := a.named(), a.named().Map()
			writeMessage := func(size int, inFlight bool) {
				if _, err := all.Write(ctx, id, testMessage(id, size), inFlight); err != nil {
					t.Fatal(err)
				}
			}

			// wantStored checks on both instances the entry's value, and the message's size and state.
			wantStored := func(entry string, size int, inFlight bool) {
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
						t.Fatalf("message = %.20q, in flight = %v, want the size %d and %v",
							msg.Value, msg.InFlight, size, inFlight)
					}
				}
			}

			if messageFirst {
				writeMessage(firstSize, asInFlight)
				_ = mapView.Remove(ctx, id)
				wantStored(noEntry, firstSize, asInFlight)
			}

			if err := mapView.Swap(ctx, id, nil, []byte("paid")); err != nil {
				t.Fatal(err)
			}
			if !messageFirst {
				writeMessage(firstSize, asInFlight)
			}
			wantStored("paid", firstSize, asInFlight)

			_ = mapView.Remove(ctx, id)
			writeMessage(secondSize, asFinished)
			wantStored(noEntry, secondSize, asFinished)
		}
	}
}

// An entry replaces only an entry, and a message only a message. The import of a cache.aside relies on that to restore
// an entry beside a message with the same key, and the other way round.
func TestReplaces(t *testing.T) {
	a := openCache(t, asMaps(evictWhenFull))
	a.promote(1)

	// Kind 0 is an entry, and kind 1 a message. Each key is named after the kind that is stored under it.
	values := func(id string) [2][]byte { return [2][]byte{[]byte("paid"), testMessage(id, 0)} }
	for storedKind, id := range []string{"entry", "message"} {
		a.put(id, string(values(id)[storedKind]))
		for kind, value := range values(id) {
			if got := a.named().Replaces(id, value); got != (kind == storedKind) {
				t.Errorf("Replaces(%q, %q) = %v, want %v", id, value, got, kind == storedKind)
			}
		}
	}
}

// A master of an earlier release writes a message under its id, and leaves an outdated version under the alternate key.
// Readers get the version under the id, and the next write removes the other one.
func TestSideKeyAfterAnEarlierRelease(t *testing.T) {
	a := openCache(t, asMaps(evictWhenFull))
	a.promote(1)

	// An entry has the key, so the message goes to the alternate key.
	a.put("o", "paid")
	_, _ = a.named().Write(t.Context(), "o", testMessage("o", 1), asInFlight)

	// The earlier release finishes the message, and overwrites the entry with it.
	a.withReplica(func(r *replica) {
		r.tables[0].set(r.tables[0].peek("o"), "o", testMessage("o", 2), 0, 0, asFinished)
	})
	if e, _ := a.named().Message("o"); e.InFlight {
		t.Error("Message returns the outdated version in flight, want the finished one")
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
			t.Errorf("listed %v and watched %v, want one entry and then only the key between", list, changes)
		}
	})
	if err != nil {
		t.Error(err)
	}

	// A position that is not in this log is refused.
	for _, foreign := range []Pos{{Epoch: 2, N: at.N}, {Epoch: 1, N: at.N + 100}} {
		if err := m.WatchFrom(ctx, foreign, nil); !errors.Is(err, ErrLagged) {
			t.Errorf("WatchFrom(%v) = %v, want %v", foreign, err, ErrLagged)
		}
	}
}

// A master and its slave exchange Config.Greeting. The welcome carries it behind all other fields.
func TestGreeting(t *testing.T) {
	master := start(t, "a", func(cfg *Config) { cfg.Greeting = "hello" })
	master.promote(1)
	slave := start(t, "b", func(cfg *Config) { cfg.NoCopy, cfg.Greeting = true, "hi" })

	slave.Follow(master.term(1), master.Addr())
	await(t, "the slave has caught up", slave.CaughtUp)

	if got := master.SlaveGreetings(); len(got) != 1 || got[0] != "hi" {
		t.Errorf("greetings of the slaves = %q, want only hi", got)
	}
	if got, other := slave.Greeting(master.Instance()), slave.Greeting(InstanceID{1}); got != "hello" || other != "" {
		t.Errorf("greetings of the master and of another instance = %q and %q, want hello and none", got, other)
	}

	want := append(welcome{name: "a"}.marshal(), "\x02\x00\x02hi"...)
	if got := (welcome{name: "a", greeting: "hi"}).marshal(); !bytes.Equal(got, want) {
		t.Errorf("welcome = %x, want %x", got, want)
	}
}

// An import may write a message under its alternate key while the cache has it under its id. That replaces the stored
// message, and adds no second one.
func TestMessageIsWrittenByItsID(t *testing.T) {
	a := openCache(t, asMaps(evictWhenFull))
	a.promote(1)
	a.put("o", string(testMessage("o", 1)))

	if !a.named().Replaces(alternateKey("o"), testMessage("o", 2)) {
		t.Error("the message under its alternate key counts as another one")
	}

	a.put(alternateKey("o"), string(testMessage("o", 2)))
	if e, _ := a.named().Message("o"); !bytes.Equal(e.Value, testMessage("o", 2)) || a.named().Len() != 1 {
		t.Errorf("message = %q among %d values, want only the second version", e.Value, a.named().Len())
	}
}

func TestOnlyTheCacheThatMapsNamesIsInternal(t *testing.T) {
	if openCache(t).isInternal(DefaultName) {
		t.Error("a cache is internal without Config.Maps")
	}

	a := openCache(t, asMaps(evictWhenFull), func(cfg *Config) { cfg.Maps.Internal = "other" })
	for name, want := range map[string]bool{"other": true, DefaultName: false} {
		t.Run(name, func(t *testing.T) {
			if got := a.isInternal(name); got != want {
				t.Errorf("isInternal of %s = %v, want %v", name, got, want)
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

// A map takes 3 of 6 MiB, and messages never evict its entries. A message of 900 KiB can therefore grow to three times
// its size, but not to four times.
func TestMessagesCannotGrowIntoTheMemoryOfMaps(t *testing.T) {
	for factor, want := range map[int64]bool{3: true, 4: false} {
		t.Run(fmt.Sprint("factor=", factor), func(t *testing.T) {
			a := openMaster(t, asMaps(evictWhenFull))
			a.write(strings.Repeat("v", 1<<20), asFinished, "a", "b", "c")
			a.write(string(testMessage("order", 900<<10)), asInFlight, "order")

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

// The key has a message, and both swaps expect that it has no value.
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
