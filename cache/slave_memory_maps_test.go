package cache

import (
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// withMaps gives an instance maps, a cache for the count of evictions, and a multiple of the least memory.
func withMaps(noEviction bool, times int64, dir string) func(*Config) {
	return func(cfg *Config) {
		asMaps(noEviction)(cfg)
		cfg.Maps.Internal, cfg.MaxBytes, cfg.Dir = "other", times*lowestMaxBytes, dir
	}
}

func (i *instance) putMany(prefix string, count int) {
	for n := range count {
		i.put(fmt.Sprint(prefix, n), strings.Repeat("x", 64<<10))
	}
}

// A slave may have to take over in the middle of a snapshot, or after one that was too large.
func TestSlaveKeepsItsMapsBesideASnapshot(t *testing.T) {
	for _, noEviction := range []bool{false, true} {
		a := opened(t, withMaps(noEviction, 1, ""))
		a.promote(1)
		a.putMany("old", 70)
		a.Release()
		a.Cache.mu.Lock()
		b := newReplica(&a.cfg)
		a.stream = stream{state: stateSnapshot, incomingSnapshot: b}
		for n := uint64(1); !a.stopIfTooLarge(); n++ {
			b.tables[0].set(nil, fmt.Sprint("new", n), make([]byte, 64<<10), n, 0, false)
		}
		a.Cache.mu.Unlock()
		if !a.Status().Short || b.totals().memory > 2*a.cfg.entryMemoryLimit()+128<<10 {
			t.Errorf("the snapshot was given up at %d bytes; short: %v", b.totals().memory, a.Status().Short)
		}
		a.promote(2)
		a.Release()
		if got := a.named().Len(); got != 70 || a.Status().Short {
			t.Errorf("NoEviction=%v: %d of 70 entries are left; short: %v", noEviction, got, a.Status().Short)
		}
	}
}

// A slave that restarts with too little memory keeps what it has. The master reports it, until the entries fit again.
func TestSlaveThatIsTooSmall(t *testing.T) {
	system.MostlyWaits(t)
	dir := t.TempDir()
	a, b := start(t, "a", withMaps(true, 8, "")), start(t, "b", withMaps(true, 8, dir))
	a.promote(1)
	b.Follow(a.term(1), a.Addr())
	a.putMany("k", 200)
	same(t, a, b)
	short := func() bool { all := a.Status().Followers; return len(all) == 1 && all[0].Short }
	if short() {
		t.Error("a slave with enough memory is reported")
	}
	b.stop()
	b = start(t, "b", withMaps(true, 1, dir))
	b.Follow(a.term(1), a.Addr())
	await(t, "both report it", func() bool { return short() && b.Status().Short && b.Status().Following.Connected })
	if got := b.named().Len(); got != 200 {
		t.Errorf("the slave has %d of 200 entries", got)
	}
	for n := range 190 {
		if err := a.named().Remove(t.Context(), fmt.Sprint("k", n)); err != nil {
			t.Fatal(err)
		}
	}
	b.Cache.mu.Lock()
	b.copyRetryAt = 0
	b.Cache.cancelStream()
	b.Cache.mu.Unlock()
	await(t, "the entries fit", func() bool { return !short() && !b.Status().Short })
	same(t, a, b)
}

// The count of evictions is on each instance, and outlasts the master and a restart of all.
func TestEvictionsOutlastTheMaster(t *testing.T) {
	dir := t.TempDir()
	a, b := start(t, "a", withMaps(false, 8, "")), start(t, "b", withMaps(false, 1, dir))
	a.promote(1)
	a.putMany("k", 150)
	b.Follow(a.term(1), a.Addr())
	_, most := b.memory()
	await(t, "a has evicted what does not fit on b", func() bool { held, _ := a.memory(); return held <= most })
	await(t, "b has caught up", func() bool { return a.Pos() == b.Pos() })
	a.stop()
	b.stop()
	b = start(t, "b", withMaps(false, 1, dir))
	b.promote(2)
	for _, written := range []int{150, 151} {
		left, evicted := b.named().Len(), int(b.Status().Maps.Evicted.Count)
		if evicted == 0 || left+evicted != written {
			t.Errorf("%d of %d entries are left, and %d count as evicted", left, written, evicted)
		}
		b.putMany("more", 1)
	}
}
