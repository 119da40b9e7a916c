package cache

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// hiding returns a master whose writes are committed when the test calls commit, and not before.
func hiding(t *testing.T, change func(*Config)) (a *instance, commit func()) {
	a = opened(t, func(cfg *Config) {
		durableIn(t.TempDir())(cfg)
		if change != nil {
			change(cfg)
		}
	})
	a.SetVoters(alone())
	a.promote(1)
	commit = func() { a.disk.save(false) }
	commit()
	return a, commit
}

// wantVisible checks what Get, Walk, WalkInFlight and Len show of the keys a to e. A value that ends in "!" is in
// flight.
func (i *instance) wantVisible(want map[string]string) {
	i.t.Helper()
	n := i.named()
	got := map[string]string{}
	for _, key := range strings.Split("abcde", "") {
		if e, ok := n.Get(key); ok {
			got[key] = string(e.Value)
		}
	}
	if !maps.Equal(got, want) || n.Len() != len(want) {
		i.t.Errorf("Get shows %v and Len %d, want %v", got, n.Len(), want)
	}
	walk := func(name string, walk func(string, func(*Entry) bool), want map[string]string) {
		i.t.Helper()
		got, calls := map[string]string{}, 0
		walk("", func(e *Entry) bool {
			got[e.Key] = string(e.Value)
			calls++
			return true
		})
		if !maps.Equal(got, want) || calls != len(want) {
			i.t.Errorf("%s shows %v in %d calls, want %v", name, got, calls, want)
		}
	}
	walk("Walk", n.Walk, want)
	walk("Blocks", func(_ string, visit func(*Entry) bool) {
		blocks := n.Blocks()
		for block := range blocks.Versions {
			blocks.Walk(block, nil, func(e *Entry) { visit(e) })
		}
	}, want)
	inFlight := maps.Clone(want)
	maps.DeleteFunc(inFlight, func(_, value string) bool { return !strings.HasSuffix(value, "!") })
	walk("WalkInFlight", n.WalkInFlight, inFlight)
}

// pendingWrites starts a put for each key. It removes the key if the value is empty.
func (i *instance) pendingWrites(values map[string]string) (all []<-chan error) {
	i.t.Helper()
	for key, value := range values {
		all = append(all, i.waiting(func(ctx context.Context) error {
			switch {
			case value == "":
				return i.named().Remove(ctx, key)
			case strings.HasSuffix(value, "!"):
				return i.named().PutInFlight(ctx, key, []byte(value))
			}
			return i.named().Put(ctx, key, []byte(value))
		}))
	}
	return all
}

// TestHiddenWrites takes one key through each pair of changes between absent, finished and in flight.
func TestHiddenWrites(t *testing.T) {
	system.MostlyWaits(t)
	visible := func(value string) map[string]string {
		all := map[string]string{"a": value, "b": "other!"}
		maps.DeleteFunc(all, func(_, value string) bool { return value == "" })
		return all
	}
	for _, before := range []string{"", "1", "1!"} {
		for _, first := range []string{"", "2", "2!"} {
			for _, second := range []string{"", "3", "3!"} {
				t.Run(fmt.Sprint(before, ",", first, ",", second), func(t *testing.T) {
					a, commit := hiding(t, nil)
					calls := a.pendingWrites(visible(before))
					commit()
					calls = append(calls, a.pendingWrites(map[string]string{"a": first})...)
					a.wantVisible(visible(before))
					between := a.Pos().N
					calls = append(calls, a.pendingWrites(map[string]string{"a": second})...)
					a.wantVisible(visible(before))
					a.mu1(func(*replica) { // the disk has only the first of the two
						a.disk.syncedUpTo = between
						a.releaseCommitted()
					})
					a.wantVisible(visible(first))
					commit()
					a.wantVisible(visible(second))
					for _, call := range calls {
						ends(t, call, nil)
					}
					if h := a.hiddenWrites; h.memory != 0 || len(h.committedByKey) != 0 {
						t.Errorf("%d versions with %d bytes are left", len(h.committedByKey), h.memory)
					}
				})
			}
		}
	}
}

func TestAbandonedPutStaysHidden(t *testing.T) {
	a, commit := hiding(t, nil)
	ctx, cancel := context.WithCancel(t.Context())
	put := a.waiting(func(context.Context) error { return a.named().Put(ctx, "a", []byte("1")) })
	cancel()
	ends(t, put, context.Canceled)
	a.wantVisible(map[string]string{})
	commit()
	a.wantVisible(map[string]string{"a": "1"})
}

// Write does not wait, so its caller reads it back at once, whatever is hidden before and after it.
func TestWriteAfterHiddenPut(t *testing.T) {
	a, commit := hiding(t, nil)
	a.pendingWrites(map[string]string{"a": "1", "b": "1"})
	at, err := a.named().Write(t.Context(), "a", []byte("2"), false)
	if err != nil {
		t.Fatal(err)
	}
	a.wantVisible(map[string]string{"a": "2"})
	a.pendingPut("a", "3")
	a.wantVisible(map[string]string{"a": "2"})
	a.mu1(func(*replica) {
		a.disk.syncedUpTo = at.N
		a.releaseCommitted()
	})
	a.wantVisible(map[string]string{"a": "2", "b": "1"})
	commit()
	a.wantVisible(map[string]string{"a": "3", "b": "1"})
}

// ErrChanged is a read of the value that was compared, so it must wait until that value is committed.
func TestSwapMismatchWaitsForTheCommit(t *testing.T) {
	a, commit := hiding(t, nil)
	create := func(ctx context.Context) error { return a.named().Swap(ctx, "a", nil, []byte("2")) }
	put := a.pendingPut("a", "1")
	swap := a.waiting(create)
	commit()
	ends(t, put, nil)
	ends(t, swap, ErrChanged)

	a.pendingPut("b", "1")
	if err := create(t.Context()); !errors.Is(err, ErrChanged) {
		t.Errorf("a mismatch with a committed value: %v", err)
	}
	a.pendingPut("a", "3")
	swap = a.waiting(create)
	a.Release()
	ends(t, swap, ErrNotMaster)
}

func TestWatchShowsOnlyCommittedWrites(t *testing.T) {
	a, commit := hiding(t, nil)
	a.pendingPut("a", "1") // a watcher that begins now has not seen this either
	seen := make(chan string, 2)
	ctx, cancel := context.WithCancel(t.Context())
	watch := make(chan error, 1)
	first := a.Pos().N
	a.pendingPut("b", "1")
	go func() {
		watch <- a.named().Watch(ctx, func(changes []Change) {
			for _, ch := range changes {
				if safe := a.readCommitPoint(); ch.N > safe {
					t.Errorf("the watcher gets record %d, and %d is committed", ch.N, safe)
				}
				seen <- ch.Key
			}
		})
	}()
	await(t, "the watcher waits", func() (waits bool) {
		a.mu1(func(*replica) { waits = a.logChanged.signalled != nil })
		return waits
	})
	a.mu1(func(*replica) {
		a.disk.syncedUpTo = first
		a.releaseCommitted()
	})
	if key := <-seen; key != "a" {
		t.Errorf("the first change is of %q", key)
	}
	commit()
	if key := <-seen; key != "b" {
		t.Errorf("the second change is of %q", key)
	}
	cancel()
	ends(t, watch, nil)
}

// Callers that give up do not end the hiding. When the replaced values fill Config.RingBytes, writes wait.
func TestHiddenVersionsAreBounded(t *testing.T) {
	const limit, size = 1 << 20, 100 << 10
	a, commit := hiding(t, func(cfg *Config) { cfg.RingBytes = limit })
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 100 {
		if err := a.named().Put(ctx, "a", make([]byte, size)); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
	}
	if m := a.hiddenWrites.memory; m < limit || m > limit+size+2*versionOverhead {
		t.Errorf("the hidden versions take %d bytes, want %d and one more version at most", m, limit)
	}
	full := a.Pos()
	if err := a.named().Remove(ctx, "a"); !errors.Is(err, context.Canceled) || a.Pos() != full {
		t.Errorf("a removal at the limit: %v, and the log went from %v to %v", err, full, a.Pos())
	}
	put := make(chan error, 1)
	go func() { put <- a.named().Put(t.Context(), "a", []byte("1")) }()
	await(t, "the put finds room", func() bool {
		commit()
		return len(put) > 0
	})
	ends(t, put, nil)
	a.wantVisible(map[string]string{"a": "1"})
}

// A deposed master shows the log of its successor, whether that has the hidden write or not.
func TestDeposedMasterHidesNothing(t *testing.T) {
	for _, received := range []bool{false, true} {
		t.Run(fmt.Sprint("received ", received), func(t *testing.T) {
			a, b := start(t, "a", byQuorum), start(t, "b", byQuorum)
			a.SetVoters(withVoters())
			a.promote(1)
			put := a.pendingPut("a", "1")
			if received {
				a.lead(1, b)
			}
			a.Release()
			ends(t, put, ErrOutcome)
			b.SetVoters(withVoters(a))
			b.promote(2)
			b.lead(2, a)
			b.put("a", "2")
			a.wantVisible(map[string]string{"a": "2"})
		})
	}
}

func TestEvictionByHiddenPutIsHidden(t *testing.T) {
	a, commit := hiding(t, func(c *Config) { c.Caches[0].MaxEntries = 1 })
	first := a.pendingPut("old", "1")
	commit()
	ends(t, first, nil)
	second := a.pendingPut("new", "2")
	if _, ok := a.named().Get("old"); !ok {
		t.Error("a put that is not committed has evicted an entry for readers")
	}
	commit()
	ends(t, second, nil)
	if _, ok := a.named().Get("old"); ok || a.named().Len() != 1 {
		t.Errorf("%d entries after the commit, the old one among them: %v", a.named().Len(), ok)
	}
}
