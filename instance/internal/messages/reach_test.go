package messages

import (
	"context"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// keeping limits the number of finished messages.
func keeping(n int) func(*cache.Config) {
	return func(cfg *cache.Config) {
		cfg.Caches = []cache.Spec{{Name: cache.DefaultName, MaxEntries: n, Eternal: true}}
		cfg.MaxBytes = 1 << 30
	}
}

func TestListSaysHowFarBackItReaches(t *testing.T) {
	m := newMaster(t, keeping(4))
	expect := func(when string, short ...string) {
		t.Helper()
		for _, a := range m.both() {
			for _, state := range []string{"done", "failed", "in-flight"} {
				since := a.List(t.Context(), admin.MessageQuery{State: state, Limit: 1}).CompleteSince
				if (since != nil) != slices.Contains(short, state) {
					t.Errorf("%s, the list for %s reaches back to %v", when, state, since)
				}
			}
		}
	}
	m.order("o-1", nil)
	expect("at first")
	for _, id := range []string{"f-1", "f-2"} {
		_ = m.profiler.Workflow("orders").Deliver(t.Context(), id, func(context.Context) error { return io.EOF })
	}
	expect("when the ledger has removed a failure", "failed")
	m.order("o-2", nil)
	m.order("o-3", nil)
	expect("in a full copy that has seen no eviction", "failed", "done")
	m.order("o-4", nil)
	m.must(m.entries.Remove(t.Context(), "o-4"))
	expect("after an eviction", "failed", "done")
}

func TestReach(t *testing.T) {
	const week = 7 * 24 * time.Hour
	evicts := cache.NamedStatus{EvictedAge: week, Spec: cache.Spec{Eternal: true, TimeToLive: time.Hour}}
	expires := cache.NamedStatus{EvictedAge: week, Spec: cache.Spec{TimeToLive: time.Hour}}
	for _, c := range []struct {
		cache cache.NamedStatus
		query admin.MessageQuery
		want  time.Duration
	}{
		{evicts, admin.MessageQuery{}, week},
		{evicts, admin.MessageQuery{NewerMs: week.Milliseconds()}, week},
		{evicts, admin.MessageQuery{NewerMs: 1000}, 0},
		{evicts, admin.MessageQuery{State: delivery.StateUnfinished}, 0},
		{expires, admin.MessageQuery{State: delivery.StateUnfinished}, time.Hour},
	} {
		if got := new(API).newFilter(c.query).missingFromAge(&c.cache); got != c.want {
			t.Errorf("%+v: got %v, want %v", c.query, got, c.want)
		}
	}
}
