package cache

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// TestIndex compares the index with a map over random additions and removals.
func TestIndex(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		x, want := new(index), map[string]*entry{}
		// There are few keys, so that the same ones are added and removed repeatedly.
		key := rapid.Custom(func(t *rapid.T) string { return fmt.Sprint(rapid.IntRange(0, 2000).Draw(t, "key")) })
		for range rapid.IntRange(1, system.Count(1000, 4000)).Draw(t, "steps") {
			k := key.Draw(t, "k")
			if got := x.get(k); got != want[k] {
				t.Fatalf("get %s: %v, want %v", k, got, want[k])
			}
			if e := want[k]; e != nil {
				x.remove(e)
				delete(want, k)
			} else {
				e := newEntry(k, 0)
				x.add(e)
				want[k] = e
			}
		}

		for k, e := range want {
			if x.get(k) != e {
				t.Fatalf("%s is lost", k)
			}
		}

		used := 0
		for i := range x.shards {
			used += x.shards[i].usedBuckets
		}
		if used != len(want) {
			t.Fatalf("%d places used, want %d", used, len(want))
		}
	})
}

// Removals keep the other entries reachable when all keys fall into one shard, where their probes collide.
func TestIndexKeepsCollidingKeysAfterRemovals(t *testing.T) {
	const count, chosenShard = 300, 7
	x := new(index)
	var all []*entry
	for i := 0; len(all) < count; i++ {
		e := newEntry(fmt.Sprint(i), 0)
		if part, _ := x.locate(hashOf(e.key())); part == &x.shards[chosenShard] {
			x.add(e)
			all = append(all, e)
		}
	}

	if got := x.shards[chosenShard].usedBuckets; got != count {
		t.Fatalf("the shard has %d entries, want %d", got, count)
	}

	for i, e := range all {
		x.remove(e)
		for j, o := range all {
			if got := x.get(o.key()); (j > i) != (got == o) {
				t.Fatalf("after %d removals entry %d = %v, want it found = %v", i+1, j, got, j > i)
			}
		}
	}
}
