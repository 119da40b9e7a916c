package cache

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestNamedRejectsAnUnknownName(t *testing.T) {
	_, err := openCache(t).Named("unknown")
	wantCallResult(t, "Named", err, ErrUnknown)
}

func TestWithAQuorumOnlyASynchronousCacheLogsTheRemovalOfAMissingKey(t *testing.T) {
	for isSynchronous, want := range map[bool]uint64{false: 0, true: 1} {
		t.Run(fmt.Sprint("isSynchronous=", isSynchronous), func(t *testing.T) {
			a := openMaster(t, withDefaultSpec(Spec{Synchronous: isSynchronous}), func(cfg *Config) {
				cfg.Quorum = true
			})
			a.SetVoters(alone())
			before := a.Pos()

			wantCallResult(t, "Remove", a.named().Remove(t.Context(), "missing"), nil)
			if got := a.Pos().N - before.N; got != want {
				t.Errorf("with Synchronous = %v the removal logs %d records, want %d", isSynchronous, got, want)
			}
		})
	}
}

// An entry has outlived its time to live. The instance still shows it as a slave, but not once it is master again.
func TestOnlyTheMasterExpiresAnEntryThatIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openMaster(t, withDefaultSpec(Spec{TimeToLive: time.Minute}))
		a.put("a", "1")
		time.Sleep(time.Minute)

		a.Release()
		a.wantVisible(map[string]string{"a": "1"})

		a.promote(2)
		a.wantVisible(map[string]string{})
	})
}

// Write does not wait for a commit, so its success promises nothing.
func TestPutAndRemoveFailButWriteSucceedsAfterTheLeaseHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		a := openMaster(t, func(cfg *Config) {
			cfg.Now = func() time.Duration { return time.Since(began) }
			cfg.Lease = func() time.Duration { return time.Second }
		})
		a.put("a", "1")
		time.Sleep(time.Second)

		wantCallResult(t, "Put", a.named().Put(t.Context(), "a", []byte("2")), ErrNotMaster)
		wantCallResult(t, "Remove", a.named().Remove(t.Context(), "a"), ErrNotMaster)
		a.write("3", asFinished, "b")
		a.wantVisible(map[string]string{"a": "1", "b": "3"})
	})
}

// This master lacks a quorum, and the contexts have ended. A call that waited would fail with context.Canceled.
func TestAsynchronousCacheWaitsForNoCommit(t *testing.T) {
	a := openMaster(t, byQuorum, withDefaultSpec(Spec{}))
	n := a.named()

	wantCallResult(t, "Put", n.Put(impatientContext(), "k", []byte("1")), nil)
	wantCallResult(t, "Swap", n.Swap(impatientContext(), "k", nil, []byte("2")), ErrChanged)
	wantCallResult(t, "Remove", n.Remove(impatientContext(), "k"), nil)
}

func TestChangesThatNeedNoCommitAreVisibleAtOnce(t *testing.T) {
	a := openMaster(t, byQuorum, withDefaultSpec(Spec{Synchronous: true, LocalPuts: true, LocalRemovals: true}))

	a.put("a", "local")
	a.wantVisible(map[string]string{"a": "local"})

	a.write("not awaited", asFinished, "a")
	a.wantVisible(map[string]string{"a": "not awaited"})

	wantCallResult(t, "Remove", a.named().Remove(t.Context(), "a"), nil)
	a.wantVisible(map[string]string{})
}

func TestOnlyAChangeThatWaitsForSlavesReportsTheirAbsence(t *testing.T) {
	put := func(a *instance) { a.put("new", "1") }
	write := func(a *instance) { a.write("1", asFinished, "new") }
	remove := func(a *instance) { wantCallResult(t, "Remove", a.named().Remove(t.Context(), "old"), nil) }

	for _, tt := range []struct {
		name   string
		spec   Spec
		change func(*instance)
		want   bool
	}{
		{"a put", Spec{Synchronous: true}, put, true},
		{"a removal", Spec{Synchronous: true}, remove, true},
		{"a call of Write", Spec{Synchronous: true}, write, false},
		{"a local put", Spec{Synchronous: true, LocalPuts: true}, put, false},
		{"a local removal", Spec{Synchronous: true, LocalRemovals: true}, remove, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var events []EventType
			a := openMaster(t, withDefaultSpec(tt.spec), func(cfg *Config) {
				cfg.OnEvent = func(e Event) { events = append(events, e.Type) }
			})
			a.write("1", asFinished, "old")

			tt.change(a)
			a.events.run(impatientContext())
			if got := slices.Contains(events, EventAlone); got != tt.want {
				t.Errorf("%s causes EventAlone = %v, want %v", tt.name, got, tt.want)
			}
		})
	}
}

// If the log already has MaxCaches other caches, a further one gets no index. A removal from it fails, and does not
// affect another cache.
func TestRemoveFromTheUndeclared(t *testing.T) {
	full := func(cfg *Config) {
		cfg.Caches = nil
		for i := range MaxCaches {
			cfg.Caches = append(cfg.Caches, Spec{Name: fmt.Sprint("x", i), Eternal: true})
		}
	}
	withMine := func(cfg *Config) {
		full(cfg)
		cfg.Caches[MaxCaches-1] = Spec{Name: "mine", Eternal: true, Synchronous: true}
	}

	first, successor, slave := start(t, "a", full), start(t, "b", withMine), start(t, "c", full)
	first.promote(1)
	successor.Follow(first.term(1), first.Addr())
	slave.Follow(first.term(1), first.Addr())

	// The entries are in flight, so neither cache can be dropped to make room for another.
	for _, name := range []string{"x0", fmt.Sprint("x", MaxCaches-1)} {
		x, err := first.Cache.Named(name)
		if err != nil {
			t.Fatal(err)
		}
		if err := x.PutInFlight(t.Context(), "k", []byte("v")); err != nil {
			t.Fatal(err)
		}
	}
	for _, i := range []*instance{successor, slave} {
		if err := first.Acked(t.Context(), i.Instance(), first.Pos().N); err != nil {
			t.Fatal(err)
		}
	}

	// Only the new master has the cache "mine".
	successor.promote(2)
	slave.Follow(successor.term(2), successor.Addr())
	mine, err := successor.Cache.Named("mine")
	if err != nil {
		t.Fatal(err)
	}
	if err := mine.Remove(t.Context(), "k"); !errors.Is(err, ErrUnknown) {
		t.Errorf("Remove from the cache without an index = %v, want %v", err, ErrUnknown)
	}

	// The cache with the index 0 still has its entry with the same key.
	if err := successor.Acked(t.Context(), slave.Instance(), successor.Pos().N); err != nil {
		t.Fatal(err)
	}
	indexZero, err := slave.Cache.Named("x0")
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := indexZero.Get("k"); !ok {
		t.Error("a slave lost the entry of another cache")
	}
}

// A read renews an entry's time to idle on the master, but not on a slave.
func TestAReadCountsOnTheMaster(t *testing.T) {
	const neverUsed = -1
	idle := func(cfg *Config) { cfg.Caches = []Spec{{Name: DefaultName, TimeToIdle: time.Hour}} }
	master, slave := start(t, "a", idle), start(t, "b", idle)
	master.promote(1)
	slave.Follow(master.term(1), master.Addr())
	master.put("k", "v")
	awaitSameCopy(t, master, slave)

	for i, wantRenewed := range map[*instance]bool{master: true, slave: false} {
		i.withReplica(func(r *replica) { r.tables[0].peek("k").usedAt = neverUsed })
		if _, ok := i.named().Get("k"); !ok {
			t.Fatalf("Get on %s finds no entry, want one", i.cfg.Name)
		}
		i.withReplica(func(r *replica) {
			if used := r.tables[0].peek("k").usedAt; (used != neverUsed) != wantRenewed {
				t.Errorf("time of the last use on %s = %d, want it renewed = %v", i.cfg.Name, used, wantRenewed)
			}
		})
	}
}
