package cache

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
)

// flying are the keys in flight, with their values; a star marks those that a deposed
// master had too.
func (i *instance) flying() (all []string) {
	i.named().WalkInFlight("", func(e *Entry) bool {
		mark := ""
		if e.Orphan != nil {
			mark = "*"
		}
		all = append(all, fmt.Sprintf("%s=%s%s", e.Key, e.Value, mark))
		return true
	})
	slices.Sort(all)
	return all
}

// The network is split, and both masters work. What the one that gives way had in
// flight is in flight on the other one, unless that has finished it since.
func TestDivergedEntriesInFlight(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	begin := func(i *instance, key, value string) {
		t.Helper()
		if err := i.named().PutInFlight(t.Context(), key, []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	a.promote(1)
	b.Follow(a.term(1), a.Addr())
	begin(a, "both", "begun")
	a.put("again", "of yesterday")
	same(t, a, b)
	b.Release()
	b.promote(2)
	begin(a, "only a", "1")
	begin(a, "both", "sent by a")
	begin(a, "again", "of today")
	begin(a, "done by b", "1")
	begin(a, "removed", "1")
	b.put("done by b", "done")
	begin(b, "only b", "1")

	a.Follow(b.term(2), b.Addr())
	want := []string{"again=of today*", "both=begun*", "only a=1*", "only b=1", "removed=1*"}
	await(t, "a's entries on b", func() bool { return slices.Equal(b.flying(), want) })
	same(t, b, a)
	if e, _ := b.named().Get("done by b"); e.InFlight || string(e.Value) != "done" {
		t.Errorf("what b has finished is in flight again: %+v", e)
	}

	b.put("both", "done")
	if err := b.named().Remove(t.Context(), "removed"); err != nil {
		t.Fatal(err)
	}
	same(t, b, a)
	for _, i := range []*instance{a, b} {
		var left []string
		for _, o := range i.named().Orphans() {
			left = append(left, o.Key)
		}
		if slices.Sort(left); !slices.Equal(left, []string{"again", "only a"}) {
			t.Errorf("%s still has the diverged entries %q", i.cfg.Name, left)
		}
	}
	b.Release()
	a.promote(3) // nothing comes back
	if got := a.flying(); !slices.Equal(got, []string{"again=of today*", "only a=1*", "only b=1"}) {
		t.Errorf("the next master has %q in flight", got)
	}
}

// What one deposed master had in flight ends when the key is finished here already. What
// another one had finished is nobody's work: it stays, for somebody to look at.
func TestFinishedOrphanStays(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	a.promote(3)
	b.Follow(a.term(3), a.Addr())
	a.put("k", "of a")
	adopt := func(from byte, value string, inFlight bool) {
		t.Helper()
		o := &divergedEntry{divergedID: divergedID{DefaultName, "k", Reign{uint64(from), InstanceID{from}}},
			value:          []byte(value),
			originalRecord: 5, inFlight: inFlight}
		if err := a.adoptDiverged(o.append(nil)); err != nil {
			t.Fatal(err)
		}
	}
	adopt(1, "finished", false)
	adopt(2, "in flight", true)
	adopt(2, "in flight", true) // another slave has it too
	same(t, a, b)
	for _, i := range []*instance{a, b} {
		if all := i.named().Orphans(); len(all) != 1 || string(all[0].Value) != "finished" {
			t.Errorf("%s has the diverged entries %+v", i.cfg.Name, all)
		}
	}
}

// A master of an earlier release keeps them as orphans alone.
func TestOrphansOfAnEarlierReleaseAreInFlight(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(1)
	a.mu1(func(r *replica) {
		o := &divergedEntry{divergedID: divergedID{DefaultName, "o-17", Reign{1, InstanceID{9}}}, value: []byte("v"),
			originalRecord: 5,
			inFlight:       true}
		rec := o.record(0)
		if err := r.addDiverged(r.tables[0], rec, r.log.Append(rec)); err != nil {
			t.Error(err)
		}
	})
	if a.promote(2); !slices.Equal(a.flying(), []string{"o-17=v*"}) {
		t.Errorf("in flight are %q", a.flying())
	}
}

// A walk over what is in flight goes on behind any entry, and meets each once,
// whatever else is put, finished and removed.
func TestWalkInFlight(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(1)
	want := map[string]bool{}
	for n := range 3000 {
		key := fmt.Sprint("k", n)
		if err := a.named().PutInFlight(t.Context(), key, nil); err != nil {
			t.Fatal(err)
		}
		switch n % 3 {
		case 0:
			a.put(key, "done")
		case 1:
			want[key] = true
		default:
			if err := a.named().Remove(t.Context(), key); err != nil {
				t.Fatal(err)
			}
		}
	}
	for after, more := "", true; more; {
		n := 0
		more = false
		a.named().WalkInFlight(after, func(e *Entry) bool {
			if !want[e.Key] || !e.InFlight {
				t.Fatalf("%+v comes twice, or is not in flight", e)
			}
			delete(want, e.Key)
			after, more = e.Key, true
			n++
			return n < 700
		})
	}
	if len(want) > 0 {
		t.Errorf("%d are missing", len(want))
	}
}

// A deposed master had put an entry in flight again, with the value that the finished entry has.
func TestDivergedEntryWithTheSameValue(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	a.promote(1)
	b.Follow(a.term(1), a.Addr())
	a.put("backup", "daily")
	same(t, a, b)
	b.Release()
	b.promote(2)
	for _, key := range []string{"backup", "other"} {
		if err := a.named().PutInFlight(t.Context(), key, []byte("daily")); err != nil {
			t.Fatal(err)
		}
	}
	a.Follow(b.term(2), b.Addr())
	await(t, "a's entries on b", func() bool { return len(b.flying()) > 0 })
	if got, want := b.flying(), []string{"backup=daily*", "other=daily*"}; !slices.Equal(got, want) {
		t.Errorf("in flight are %q, want %q", got, want)
	}
}

// A master returns after the cluster has finished its work, evicted the entry, and overwritten that part of the ring.
func TestWorkOfLongAgoIsOnlyListed(t *testing.T) {
	var warned atomic.Bool
	a := start(t, "a", func(cfg *Config) {
		cfg.Caches, cfg.RingBytes = []Spec{{Name: DefaultName, MaxEntries: 10}}, 4<<20
		cfg.OnEvent = func(e Event) { warned.CompareAndSwap(false, e.Type == EventMaybeLost) }
	})
	a.promote(2)
	a.put("o-1", "done")
	for n := range 100 {
		a.put(fmt.Sprint("later-", n), string(make([]byte, 100_000)))
	}
	o := &divergedEntry{divergedID: divergedID{DefaultName, "o-1", Reign{1, InstanceID{9}}},
		originalRecord: 5, inFlight: true}
	if err := a.adoptDiverged(o.append(nil)); err != nil {
		t.Fatal(err)
	}
	if flying, listed := a.flying(), a.named().Orphans(); len(flying) > 0 || len(listed) != 1 {
		t.Fatalf("in flight are %q, and %d are listed", flying, len(listed))
	}
	await(t, "the warning", warned.Load)
}
