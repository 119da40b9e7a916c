package cache

import (
	"fmt"
	"strings"
	"testing"
)

// The limit has room for 59 entries of 100 kB. Each entry is written with its first size, and then with that one.
func TestLoadDropsEntriesOnlyIfTheLimitWasLowered(t *testing.T) {
	const size = 100_000
	asWitness := func(cfg *Config) { cfg.Follower = true }

	for name, tt := range map[string]struct {
		entries, firstSize int
		option             func(*Config)
		want               int
	}{
		"unused capacity":                {59, size * 3 / 2, nil, 59},
		"capacity above twice the limit": {59, size * 3, nil, 59},
		"a write without its eviction":   {60, size, nil, 60},
		"a lowered limit":                {63, size, nil, 59},
		"a witness with less memory":     {110, size, asWitness, 110},
		"a witness with far too little":  {125, size, asWitness, 59},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := Config{MaxBytes: lowestMaxBytes, RingBytes: lowestMaxBytes / logShareDivisor}
			combined(evicting, tt.option)(&cfg)
			f := loadedFile{replica: newReplica(&cfg)}
			if err := f.declare(0, DefaultName, false); err != nil {
				t.Fatal(err)
			}

			entries := f.tableNamed(DefaultName)
			value := make([]byte, tt.firstSize)
			for n := range uint64(tt.entries) {
				e := entries.set(nil, fmt.Sprint(n), value, 2*n+1, 0, false)
				entries.set(e, fmt.Sprint(n), value[:size], 2*n+2, 0, false)
				f.fitDuringLoad(&cfg)
			}
			f.fitAfterLoad(&cfg)

			if got := entries.len(); got != tt.want || f.trimmedAtLoad != (tt.want < tt.entries) {
				t.Errorf("%d entries are loaded, and trimmedAtLoad is %v; want %d of %d",
					got, f.trimmedAtLoad, tt.want, tt.entries)
			}
		})
	}
}

func TestShrinkingFreesNoMoreThanItHasTo(t *testing.T) {
	m := openMaster(t)
	m.write(strings.Repeat("v", 400), asFinished, "a", "b")
	m.write(strings.Repeat("v", 200), asFinished, "a", "b")
	before := m.sums()

	m.local.shrinkTo(m.local.totals().memory - 1)
	if got, want := m.local.totals().memory, entryMemory(1, 200)+entryMemory(1, 400); got != want {
		t.Errorf("the entries take %d bytes, want %d", got, want)
	}
	if got := m.sums(); got != before {
		t.Errorf("the digests are %v, want %v as before", got, before)
	}
}

// Maps have a lower limit than the whole cache, and the new master would evict down to it.
func TestPromotionShrinksMapsToTheirOwnLimit(t *testing.T) {
	c := openCache(t, asMaps(false))
	entries := c.defaultTable()
	value := make([]byte, 100_000)
	for n := uint64(0); c.local.totals().userEntries <= c.userMemoryLimit(); n++ {
		e := entries.set(nil, fmt.Sprint(n), value, 2*n+1, 0, false)
		entries.set(e, fmt.Sprint(n), value[:len(value)/2], 2*n+2, 0, false)
	}
	want := entries.len()

	c.promote(1)
	if used := c.local.totals().userEntries; used > c.userMemoryLimit() || entries.len() != want {
		t.Errorf("%d entries take %d bytes, want %d in at most %d", entries.len(), used, want, c.userMemoryLimit())
	}
}

// BenchmarkShrink measures the worst case of a promotion, in which each entry has to be shrunk.
func BenchmarkShrink(b *testing.B) {
	for _, count := range []uint64{100_000, 1_000_000} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			value := make([]byte, 200)
			for b.Loop() {
				b.StopTimer()
				r := newReplica(&Config{Caches: []Spec{{Name: DefaultName, Eternal: true}}})
				for n := range count {
					e := r.tables[0].set(nil, fmt.Sprint(n), value, 2*n+1, 0, false)
					r.tables[0].set(e, e.key(), value[:100], 2*n+2, 0, false)
				}

				b.StartTimer()
				r.shrinkTo(0)
			}
		})
	}
}

func TestFinishedMessageGivesUpTheMemoryThatItTookInFlight(t *testing.T) {
	m := start(t, "a", func(cfg *Config) {
		cfg.Caches = []Spec{{Name: DefaultName, Eternal: true}}
		cfg.Format.WorkflowOf = func([]byte) []byte { return []byte("orders") }
	})
	m.promote(1)

	m.write(string(make([]byte, 400)), asInFlight, "o-17")
	m.write(string(make([]byte, 100)), asFinished, "o-17")

	m.withReplica(func(r *replica) {
		if got := r.tableNamed(DefaultName).peek("o-17").capacity; got != 100 {
			t.Errorf("the finished message has room for %d bytes, want 100", got)
		}
	})
}
