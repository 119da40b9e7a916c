package oplog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// repeatedItems returns a list whose items differ only in their numbers, so that an anchor matches at many places.
func repeatedItems(count int) (b []byte) {
	for i := range count {
		b = fmt.Appendf(b, "%d:%s", i, bytes.Repeat([]byte("x"), 60))
	}
	return b
}

func TestPatchHasLittleMoreThanTheChangedBytes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	a, b, added := noise(random, 300<<10), noise(random, 300<<10), noise(random, 20<<10)
	join := func(parts ...[]byte) []byte { return slices.Concat(parts...) }
	one, two, zeros := []byte("1"), []byte("22"), make([]byte, 100<<10)

	for name, c := range map[string]struct {
		old, value []byte
		changed    int
	}{
		"no change":          {a, a, 0},
		"appended":           {a, join(a, added), len(added)},
		"prepended":          {a, join(added, a), len(added)},
		"cut at both ends":   {a, a[100 : len(a)-5000], 0},
		"removed within":     {join(a, added, b), join(a, b), 0},
		"three counters":     {join(one, a, one, b, one), join(two, a, two, b, two), 6},
		"inserted within":    {join(one, a, b, one), join(two, a, added, b, two), len(added) + 4},
		"inserted twice":     {join(a, b), join(added[:2000], a, added, b), len(added) + 2000},
		"zeros":              {join(one, zeros, one), join(two, zeros, two), 4},
		"a repetitive list":  {join(one, repeatedItems(999)), join(two, repeatedItems(1000)), 66},
		"a list that is cut": {join(one, repeatedItems(999), a), join(two, repeatedItems(990), a), 2},
	} {
		if got, most := len(patchOf(t, c.old, c.value).Value), c.changed+256; got > most {
			t.Errorf("%s: the patch has %d bytes, want at most %d", name, got, most)
		}
	}
}

func TestValueWithManyChangesHasFewRuns(t *testing.T) {
	old := noise(rand.New(rand.NewPCG(1, 2)), 1<<20)
	for _, distance := range []int{20, 300, 5000, 70_000} {
		value := bytes.Clone(old)
		for at := 0; at < len(value); at += distance {
			value[at]++
		}

		if got := len(findRuns(nil, old, value)); got > maxRuns {
			t.Errorf("a change every %d bytes gives %d runs, want at most %d", distance, got, maxRuns)
		}
		patchOf(t, old, value)
	}
}

func TestQueueKeepsRunsUntilALaterRecordIsRequested(t *testing.T) {
	value := make([]byte, minPatchedValue)
	var q RunQueue
	q.Add(1, value, 0, value)
	q.Enabled = true
	q.Add(2, value[1:], 1, value)
	for n := uint64(3); n <= 7; n++ {
		q.Add(n, value, n-1, value)
	}

	for _, step := range []struct {
		first, last uint64
		want        []uint64
	}{
		{1, 4, []uint64{3, 4}},
		{1, 4, []uint64{3, 4}}, // The write has failed, and is repeated.
		{5, 4, nil},
		{6, 9, []uint64{6, 7}},
		{1, 6, []uint64{6}},
	} {
		var got []uint64
		for _, run := range q.Between(nil, step.first, step.last) {
			got = append(got, run.record)
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("the records from %d to %d with runs are %v, want %v", step.first, step.last, got, step.want)
		}
	}
}

func TestQueueStopsGrowingWhileNobodyReadsIt(t *testing.T) {
	value := make([]byte, minPatchedValue)
	q := RunQueue{Enabled: true, runs: make([]Run, maxQueuedRuns)}
	if q.Add(2, value, 1, value); len(q.runs) != maxQueuedRuns {
		t.Errorf("the queue has %d runs, want %d", len(q.runs), maxQueuedRuns)
	}
}

func BenchmarkFindRuns(b *testing.B) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{1 << 10, 1 << 20} {
		old := noise(random, size)
		for name, value := range map[string][]byte{
			"step":      slices.Concat([]byte("header"), old[5:size-50], []byte("effect"), old[size-50:]),
			"unrelated": noise(random, size),
		} {
			b.Run(fmt.Sprint(name, "-", size), func(b *testing.B) {
				var runs []Run
				for b.Loop() {
					runs = findRuns(runs[:0], old, value)
				}
			})
		}
	}
}
