package cache

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/boottime"
)

// A master that was frozen wakes up after its lease. Its slaves have gone over to
// another master, so nobody is in sync and no put would wait. None is acknowledged,
// neither the one that was under way nor a new one.
func TestNoPutIsAcknowledgedAfterTheLease(t *testing.T) {
	var until atomic.Int64
	until.Store(int64(boottime.Now() + time.Hour))
	a := start(t, "a", func(cfg *Config) {
		synchronous(cfg)
		cfg.SocketTimeout = 2 * time.Second // so long b counts, though it does not answer
		cfg.Lease = func() time.Duration { return time.Duration(until.Load()) }
	})
	b := start(t, "b", synchronous)
	a.promote(1)
	b.Follow(a.term(1), a.Addr())
	await(t, "b in sync", func() bool { return a.saw(EventInStep) == 1 })
	a.put("before", "v")

	b.Cache.mu.Lock() // so that it acknowledges nothing
	put := make(chan error, 1)
	go func() { put <- a.named().Put(t.Context(), "under way", nil) }()
	await(t, "the put to wait", func() (waits bool) {
		a.mu1(func(*replica) { waits = len(a.putGroups) > 0 })
		return waits
	})
	ended := a.now()
	until.Store(int64(boottime.Now()))
	await(t, "the next look at the lease", func() bool { return a.now() > ended })
	a.Cache.mu.Lock()
	for f := range a.followers {
		a.removeInSync(f, "it follows another master")
	}
	a.Cache.mu.Unlock()
	b.Cache.mu.Unlock()
	if err := <-put; !errors.Is(err, ErrNotMaster) || !errors.Is(err, ErrOutcome) {
		t.Errorf("the put that was under way: %v", err)
	}
	for name, write := range map[string]func() error{
		"put":         func() error { return a.named().Put(t.Context(), "late", nil) },
		"in flight":   func() error { return a.named().PutInFlight(t.Context(), "late", nil) },
		"remove":      func() error { return a.named().Remove(t.Context(), "before") },
		"drop orphan": func() error { return a.named().DropOrphan(t.Context(), "before") },
	} {
		if err := write(); !errors.Is(err, ErrNotMaster) {
			t.Errorf("%s after the lease = %v, want ErrNotMaster", name, err)
		}
	}
	if _, ok := a.named().Get("late"); ok {
		t.Error("a put was refused and written all the same")
	}
}
