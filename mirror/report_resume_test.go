package mirror

import (
	"context"
	"errors"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/boottime"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func nothing(context.Context) error { return nil }

// The context of a fenced step outlives many leases, and ends with the last one.
func TestFencedStepOutlivesItsFirstLease(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	a.promote(t, 1)
	b.follow(t, a, 1)
	var looks atomic.Int32
	m, _ := New(Config{Cache: a.cache, Guard: func() (bool, time.Duration) {
		return looks.Add(1) < 30, boottime.Now() + 20*time.Millisecond
	}})
	p, _ := profiler.New(profiler.Config{Plugins: []profiler.Plugin{m}})
	err := p.Producer("charge", profiler.Fence()).Do(t.Context(), "o-1", func(ctx context.Context) error {
		if _, ok := ctx.Deadline(); ok {
			t.Error("the context has a deadline, which callers would pass on to their servers")
		}
		<-ctx.Done()
		return context.Cause(ctx)
	})
	if !errors.Is(err, cache.ErrNotMaster) || looks.Load() < 4 {
		t.Errorf("after %d looks at the lease: %v", looks.Load(), err)
	}
}

func TestRefusedFenceLeavesAnInheritedMessageInFlight(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(t, 1)
	orders, send := a.profiler.Workflow("orders"), a.profiler.Producer("send", profiler.Fence())
	if err := a.leave("left"); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		err := orders.Do(t.Context(), "left", func(ctx context.Context) error { return send.Do(ctx, "", nothing) })
		a.settled(t)
		if m, _ := a.Get("left"); !errors.Is(err, cache.ErrNoReplica) || m.State != InFlight || a.Runs("left") {
			t.Fatalf("got %v and %+v, want ErrNoReplica and a message in flight that does not run", err, m)
		}
	}
	_ = orders.Do(t.Context(), "left", func(context.Context) error { return errors.New("no stock") })
	a.settled(t)
	if m, _ := a.Get("left"); m.State != Failed || m.Attempts != 4 {
		t.Errorf("after an error of its own: %+v", m)
	}
}

// The profiler does not run here, as if the process died before it had passed on any event.
func TestAttemptIsCommittedBeforeItBegins(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	a.promote(t, 1)
	b.follow(t, a, 1)
	if err := a.leave("poison"); err != nil {
		t.Fatal(err)
	}
	p, _ := profiler.New(profiler.Config{Plugins: []profiler.Plugin{a.Mirror}})
	_ = p.Workflow("orders").Do(t.Context(), a.InFlight()[0].ID, func(context.Context) error {
		a.settled(t)
		if m, _ := b.Get("poison"); m.Attempts != 2 {
			t.Errorf("the slave has %+v", m)
		}
		return nil
	})
}

func TestOnceForEachWorkflow(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(t, 1)
	var ran []string
	for _, name := range []string{"orders", "refunds", "orders", "mails", "refunds", "mails", "mails", "orders"} {
		_ = a.profiler.Workflow(name, profiler.Once()).Do(t.Context(), "o-17", func(context.Context) error {
			if ran = append(ran, name); len(ran) == 3 {
				return errors.New("the first mail fails")
			}
			return nil
		})
	}
	if want := []string{"orders", "refunds", "mails", "mails"}; !reflect.DeepEqual(ran, want) {
		t.Errorf("ran %v, want %v", ran, want)
	}
}

// A workflow made with Once is recorded as done even if another one has filled the buffer.
func TestOnceBesideABusyWorkflow(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(t, 1)
	p, _ := profiler.New(profiler.Config{Plugins: []profiler.Plugin{a.Mirror}, Buffer: 128})
	busy := p.Workflow("busy")
	for range 10_000 {
		_ = busy.Do(t.Context(), "", nothing)
	}
	_ = p.Workflow("orders", profiler.Once()).Do(t.Context(), "o-1", nothing)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := p.Run(ctx); err != nil || !a.Completed("orders", "o-1") {
		t.Errorf("o-1 is not recorded as done; %v", err)
	}
}
