package cache

import (
	"fmt"
	"slices"
	"testing"
)

// A walk in parts, each behind the entry where the last one ended, meets what is
// there all the while exactly once, whatever comes, goes and moves meanwhile.
func TestWalkInParts(t *testing.T) {
	const stay = 5000
	a := start(t, "a", func(cfg *Config) { cfg.Caches = []Spec{{Name: DefaultName, Eternal: true}} })
	a.promote(1)
	for i := range stay {
		a.put(fmt.Sprint("stays", i), "v")
		a.put(fmt.Sprint("goes", i), "v")
	}
	seen := map[string]int{}
	after, parts := "", 0
	for more := true; more; parts++ {
		more = false
		met := 0
		a.named().Walk(after, func(e *Entry) bool {
			seen[e.Key]++
			after = e.Key
			met++
			more = met == 700
			return !more
		})
		for i := range 500 { // the entry where it ended may be among them
			n := parts*500 + i
			_ = a.named().Remove(t.Context(), fmt.Sprint("goes", n))
			a.put(fmt.Sprint("comes", n), "v")
			a.put(fmt.Sprint("stays", n%stay), fmt.Sprintf("%0200d", n)) // to other memory
		}
	}
	for i := range stay {
		if n := seen[fmt.Sprint("stays", i)]; n != 1 {
			t.Fatalf("stays%d came %d times in %d parts", i, n, parts)
		}
	}
	if parts < 10 {
		t.Errorf("%d parts", parts)
	}
}

// Keys of one hash are told apart by their names, also where a part ends.
func TestWalkOrderOfEqualHashes(t *testing.T) {
	all := []bucket{{7, newEntry("b", 0)}, {7, newEntry("a", 0)}, {6, newEntry("c", 0)}}
	slices.SortFunc(all, bucket.compare)
	if got := all[0].entry.key() + all[1].entry.key() + all[2].entry.key(); got != "cab" {
		t.Errorf("order of the keys = %s, want cab", got)
	}
}

// An orphan's value is the caller's.
func TestOrphansAreCopies(t *testing.T) {
	x := newReplica(&Config{Caches: []Spec{{Name: DefaultName}}, RingBytes: 1 << 20})
	id := divergedID{key: "k", term: Reign{Epoch: 1}}
	rec := (&divergedEntry{divergedID: id, value: []byte("v"), originalRecord: 1}).record(0)
	if err := x.addDiverged(x.tables[0], rec, 1); err != nil {
		t.Fatal(err)
	}
	n := &Named{cache: newCache(Config{}), name: x.tables[0].spec.Name}
	n.cache.local = x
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
