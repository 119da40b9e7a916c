package cache

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyTheCacheThatMapsNamesIsInternal(t *testing.T) {
	if socketlessCache(t).named().IsInternal() {
		t.Error("a cache is internal without Config.Maps")
	}

	a := socketlessCache(t, asMaps(false), func(cfg *Config) { cfg.Maps.Internal = "other" })
	for name, want := range map[string]bool{"other": true, DefaultName: false} {
		if got := a.cacheNamed(name).IsInternal(); got != want {
			t.Errorf("IsInternal of %s = %v, want %v", name, got, want)
		}
	}
}

func TestReserveForMessagesTakesAnEighthOfTheRoomOfMaps(t *testing.T) {
	a := socketlessMaster(t, asMaps(false), func(cfg *Config) { cfg.Maps.Reserve = false })
	want := a.Status().Maps.Room / 8 * 7

	a.named().ReserveForMessages()
	if got := a.Status().Maps.Room; got != want {
		t.Errorf("room of the maps = %d, want %d", got, want)
	}
}

func TestMapEvictsEntriesToKeepTheReserveFree(t *testing.T) {
	a := socketlessMaster(t, asMaps(false))

	// Six of these entries fit into the memory, but not into the room of the maps.
	a.write(strings.Repeat("v", 900<<10), false, numberedTestKeys(6)...)
	wantKeysInAnyOrder(t, "the keys", a.named().KeysWithPrefix(""), "1", "2", "3", "4", "5")
}

// Messages never evict the entries of a map.
func TestMessagesCannotGrowIntoTheMemoryOfMaps(t *testing.T) {
	a := socketlessMaster(t, asMaps(false))
	a.write(strings.Repeat("v", 1<<20), false, "a", "b", "c")
	a.write(string(testMessage("order", 900<<10)), true, "order")

	// The limit is 6 MiB.
	for factor, want := range map[int64]bool{3: true, 4: false} {
		if got := a.named().CanGrow(factor); got != want {
			t.Errorf("CanGrow(%d) = %v, want %v", factor, got, want)
		}
	}
}

func TestOnlyTheMapViewOfTheDefaultCacheHidesMessages(t *testing.T) {
	maps := socketlessMaster(t, asMaps(false))
	for _, tt := range []struct {
		name string
		view *Named
		want bool
	}{
		{"the default cache", maps.named(), true},
		{"its map", maps.named().Map(), false},
		{"another map", maps.cacheNamed("other").Map(), true},
		{"a view without Config.Maps", socketlessMaster(t).named().Map(), true},
	} {
		wantCallResult(t, "Put", tt.view.Put(t.Context(), "order", testMessage("order", 0)), nil)
		if _, found := tt.view.Get("order"); found != tt.want {
			t.Errorf("%s shows the message = %v, want %v", tt.name, found, tt.want)
		}
	}
}

func TestMapRemovesItsEntriesButNoMessage(t *testing.T) {
	a := socketlessMaster(t, asMaps(false))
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
	a := socketlessMaster(t, asMaps(false))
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
	a := socketlessMaster(t, asMaps(false))
	a.put("k", string(testMessage("k", 0)))

	wantCallResult(t, "Swap in the cache", a.named().Swap(t.Context(), "k", nil, []byte("1")), ErrChanged)
	wantCallResult(t, "Swap in the map", a.named().Map().Swap(t.Context(), "k", nil, []byte("1")), nil)
}

func TestEntryReplacesOnlyAnotherEntry(t *testing.T) {
	a := socketlessMaster(t, asMaps(false))
	a.put("entry", "1")
	a.put("order", string(testMessage("order", 0)))

	for key, want := range map[string]bool{"entry": true, "order": false, "missing": false} {
		if got := a.named().Replaces(key, []byte("2")); got != want {
			t.Errorf("Replaces(%q) = %v, want %v", key, got, want)
		}
	}
}

func TestHasMessageIgnoresExpiredAndUncommittedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := socketlessMaster(t, byQuorum, withDefaultSpec(Spec{Synchronous: true, TimeToLive: time.Minute}))
		a.write("1", false, "expired")
		a.write("1", true, "running")
		time.Sleep(time.Minute)
		a.write("1", false, "finished")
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
	a := socketlessMaster(t)
	a.write(strings.Repeat("v", 1000), true, "order")
	n := a.named()

	if got := testing.AllocsPerRun(100, func() { n.HasMessage("order") }); got != 0 {
		t.Errorf("HasMessage allocates %v times, want 0", got)
	}
}
