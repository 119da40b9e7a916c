package cache

import (
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/effort"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// memory is what the entries of an instance have, and may have.
func (i *instance) memory() (held, most int64) {
	i.mu1(func(r *replica) { held = r.totals().memory })
	return held, i.cfg.entryMemoryLimit()
}

// A slave keeps to the bounds also if removals stay on the master.
func TestSlavesAreBoundedWithoutRemovals(t *testing.T) {
	effort.Bulky(t)
	for name, spec := range map[string]Spec{
		"entries": {MaxEntries: 50, Eternal: true},
		"bytes":   {Eternal: true},
		"expiry":  {TimeToLive: time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			spec.Name, spec.LocalRemovals = DefaultName, true
			rules := func(cfg *Config) { cfg.Caches, cfg.MaxBytes = []Spec{spec}, lowestMaxBytes }
			a, b := start(t, "a", rules), start(t, "b", rules)
			a.promote(1)
			b.Follow(a.term(1), a.Addr())
			value := string(make([]byte, 100<<10))
			for n := range 200 {
				key := fmt.Sprint("k", n)
				a.put(key, value)
				if n%2 == 0 { // which only the master removes
					if err := a.named().Remove(t.Context(), key); err != nil {
						t.Fatal(err)
					}
				}
			}
			await(t, "the slave has all, and keeps to its bounds", func() bool {
				held, most := b.memory()
				n := b.named().Len()
				return a.Pos() == b.Pos() && held <= most && (spec.MaxEntries == 0 || n <= spec.MaxEntries) && (spec.Eternal || n == 0)
			})
		})
	}
}

// What diverged and is finished takes no room from what is in flight, and leaves most of
// what the master itself remembers.
func TestDivergedEntriesAreEvicted(t *testing.T) {
	small := func(cfg *Config) { cfg.MaxBytes = lowestMaxBytes }
	a, b := start(t, "a", small), start(t, "b", small)
	a.promote(9)
	b.promote(1)
	value := string(make([]byte, 10<<10))
	for n := range 1000 {
		a.put(fmt.Sprint("a", n), value)
		b.put(fmt.Sprint("b", n), value)
	}
	if err := b.named().PutInFlight(t.Context(), "flight", []byte("begun")); err != nil {
		t.Fatal(err)
	}
	before := a.named().Len()
	b.Follow(a.term(9), a.Addr())
	await(t, "what diverged", func() bool {
		b.Cache.mu.Lock()
		defer b.Cache.mu.Unlock()
		return b.stream.divergedSent && len(b.pendingDiverged) == 0
	})
	held, most := a.memory()
	if left := a.named().Len(); held > most || left < before/2 || len(a.named().Orphans()) < before/8 {
		t.Errorf("%d of %d entries are left beside %d that diverged, in %d of %d bytes", left, before, len(a.named().Orphans()), held, most)
	}
	for n := range before * 3 / 4 {
		if _, err := a.named().Write(t.Context(), fmt.Sprint("new", n), []byte(value), true); err != nil {
			t.Fatalf("%d are in flight, and no more fit: %v", n, err)
		}
	}
	if of := a.named().OrphansOf("flight"); len(of) != 1 {
		t.Error("what was in flight is evicted")
	}
	a.put("last", "done")
	if _, ok := a.named().Get("last"); !ok {
		t.Error("what was done last is forgotten")
	}
	same(t, a, b)
}

// Neither a promotion nor the first look for what has expired holds the lock for as long
// as there are entries.
func TestManyAtOnce(t *testing.T) {
	a := notRun(t, t.TempDir())
	for n := range 3 * evictionBatchSize {
		id := divergedID{DefaultName, name(n), Reign{Epoch: 1, Instance: InstanceID{9}}}
		a.pendingDiverged[id] = &divergedEntry{divergedID: id, originalRecord: uint64(n + 1)}
	}
	a.promote(2)
	if n := a.Pos().N; n > 10 {
		t.Errorf("the promotion wrote %d records", n)
	}
	if n := len(a.named().Orphans()); n != 3*evictionBatchSize {
		t.Errorf("then there are %d orphans", n)
	}

	x := newTable(Spec{TimeToLive: time.Hour})
	for n := range 3 * evictionBatchSize {
		x.set(nil, name(n), nil, uint64(n+1), int64(n)*wheelTick, false)
	}
	parts, now := 1, int64(1)<<40
	for ; !x.sweepExpired(now, x.remove); parts++ {
		if n := x.len(); n < 3*evictionBatchSize-parts*evictionBatchSize {
			t.Fatalf("after %d parts %d entries are left", parts, n)
		}
	}
	if x.len() > 0 || parts < 3 {
		t.Errorf("%d entries are left after %d parts", x.len(), parts)
	}
}

// The bounds of today hold for a copy of yesterday: what was written last is left.
func TestLoadKeepsToTheBounds(t *testing.T) {
	dir := t.TempDir()
	a := start(t, "a", func(cfg *Config) { cfg.Dir, cfg.MaxBytes = dir, 512<<20 })
	a.promote(1)
	for n := range 1000 {
		a.put(fmt.Sprint("k", n), string(make([]byte, 50<<10)))
	}
	if err := a.named().PutInFlight(t.Context(), "flight", []byte("begun")); err != nil {
		t.Fatal(err)
	}
	a.stop()
	b := start(t, "a", func(cfg *Config) { cfg.Dir, cfg.MaxBytes = dir, lowestMaxBytes })
	held, most := b.memory()
	_, newest := b.named().Get("k999")
	_, flies := b.named().Get("flight")
	if n := b.named().Len(); held > most || n < 50 || !newest || !flies {
		t.Errorf("%d entries in %d of %d bytes; the newest is there: %v, what was in flight: %v", n, held, most, newest, flies)
	}
}

// The names of caches may change with each release, as long as there are not more than
// MaxCaches at a time. What the old ones had goes, on the slaves too.
func TestNamesMakeRoom(t *testing.T) {
	system.MostlyWaits(t)
	named := func(release int) func(*Config) {
		return func(cfg *Config) {
			cfg.Caches = []Spec{{Name: DefaultName, Eternal: true}, {Name: fmt.Sprint("v", release), Eternal: true}}
		}
	}
	a, b := start(t, "a", named(0)), start(t, "b", named(0))
	var watched atomic.Value // the cache and the value of the last change on the slave
	go func() {
		_ = b.Watch(t.Context(), func(all []Change) { watched.Store(all[len(all)-1].Cache + "=" + string(all[len(all)-1].Value)) })
	}()
	await(t, "the watcher", func() (there bool) {
		b.mu1(func(*replica) { there = b.logChanged.signalled != nil })
		return there
	})
	epoch := uint64(1)
	for release := range 2*MaxCaches + 10 {
		a.stop()
		a = start(t, "a", named(release))
		if _, err := a.Barrier(t.Context(), epoch, peersOf(b)); err != nil {
			t.Fatal(err)
		}
		a.promote(epoch)
		b.Follow(a.term(epoch), a.Addr())
		epoch++
		n, err := a.Named(fmt.Sprint("v", release))
		if err == nil {
			err = n.Put(t.Context(), "k", fmt.Append(nil, release))
		}
		if err != nil {
			t.Fatalf("release %d: %v", release, err)
		}
		await(t, "the slave has it", func() bool { return a.Pos() == b.Pos() })
		await(t, "the watcher has it", func() bool { return strings.HasSuffix(fmt.Sprint(watched.Load()), fmt.Sprint("=", release)) })
		if got, want := watched.Load(), fmt.Sprintf("v%d=%[1]d", release); got != want {
			t.Fatalf("the watcher has received %v, want %v", got, want)
		}
	}
	a.put("k", "v")
	same(t, a, b)
	if n := b.saw(EventResync) + b.saw(EventLost); n > 0 || len(b.Names()) > MaxCaches+1 {
		t.Errorf("%d events, and the slave knows %d caches", n, len(b.Names()))
	}
	if v, err := b.Named(fmt.Sprint("v", 2*MaxCaches+9)); err != nil || v.Len() != 1 {
		t.Errorf("the last cache on the slave: %v", err)
	}
}

// Once all of a cache is replicated its copies are made equal, and can be compared.
func TestWholeAgain(t *testing.T) {
	system.MostlyWaits(t)
	rule := func(local bool) func(*Config) {
		return func(cfg *Config) { cfg.Caches = []Spec{{Name: DefaultName, Eternal: true, LocalRemovals: local}} }
	}
	a, b := start(t, "a", rule(true)), start(t, "b", rule(false))
	a.promote(1)
	b.Follow(a.term(1), a.Addr())
	a.put("gone", "v")
	a.put("there", "v")
	if err := a.named().Remove(t.Context(), "gone"); err != nil {
		t.Fatal(err)
	}
	await(t, "the slave has all", func() bool { return a.Pos() == b.Pos() && b.named().Len() == 2 })
	if _, err := a.named().Compare(t.Context()); err == nil {
		t.Error("copies that may differ were compared")
	}
	b.promote(2)
	a.Follow(b.term(2), b.Addr())
	await(t, "the copies are equal", func() bool { return a.sums() == b.sums() })
	same(t, b, a)
	if all, err := b.named().Compare(t.Context()); err != nil || !all.Equal {
		t.Errorf("Compare = %+v, %v, want equal copies", all, err)
	}
}

func peersOf(all ...*instance) (list []netip.AddrPort) {
	for _, i := range all {
		list = append(list, i.Addr())
	}
	return list
}
