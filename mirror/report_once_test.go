package mirror

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// Each message is delivered many times, at once and after it was done: it is worked on
// once. One that failed, or that a predecessor left, begins.
func TestOnce(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(t, 1)
	orders := a.profiler.Workflow("orders", profiler.Once())
	const messages, deliveries = 50, 16
	var runs, refused [messages]atomic.Int32
	var wg sync.WaitGroup

	for range deliveries {
		wg.Go(func() {
			for n := range messages {
				err := orders.Do(t.Context(), fmt.Sprint("o-", n), func(context.Context) error {
					runs[n].Add(1)
					runtime.Gosched()
					return nil
				})
				if dup, ok := errors.AsType[*profiler.DuplicateError](err); ok && dup.ID == fmt.Sprint("o-", n) {
					refused[n].Add(1)
				} else if err != nil {
					t.Error(err)
				}
			}
		})
	}

	wg.Wait()
	for n := range messages {
		if ran := runs[n].Load(); ran != 1 || refused[n].Load() != deliveries-1 {
			t.Errorf("o-%d was worked on %d times and refused %d times, of %d", n, ran, refused[n].Load(), deliveries)
		}
	}

	ctx, span := orders.Begin(t.Context(), "o-0")
	if dup := profiler.Duplicate(ctx); dup == nil || !dup.Done || dup.Settle() != nil {
		t.Errorf("begun after it was done: %v", dup)
	}

	span.End(nil)
	_, span = orders.Begin(t.Context(), "under way")
	ctx, again := orders.Begin(t.Context(), "under way")
	if dup := profiler.Duplicate(ctx); dup == nil || dup.Done || dup.Settle() == nil {
		t.Errorf("begun twice at once: %v", dup)
	}

	again.End(nil)
	failed := errors.New("no stock")
	span.End(&failed)
	if err := a.leave("left"); err != nil {
		t.Fatal(err)
	}

	for _, id := range []string{"under way", "left"} {
		if err := orders.Do(t.Context(), id, func(context.Context) error { return nil }); err != nil {
			t.Errorf("Do(%q) = %v, want nil", id, err)
		}
	}

	a.settled(t)
	if n := len(a.InFlight()); n > 0 {
		t.Errorf("%d are in flight in the end: %+v", n, a.InFlight())
	}
}

// Adapters call Begin, and run the handler unless Duplicate returns an error. A message that is under way or
// done is refused too if its context has ended already, as it has while a consumer stops.
func TestOnceWithAnEndedContext(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(t, 1)
	orders := a.profiler.Workflow("orders", profiler.Once())
	_, span := orders.Begin(t.Context(), "done")
	span.End(nil)
	_, span = orders.Begin(t.Context(), "under way")
	defer span.End(nil)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, id := range []string{"done", "under way"} {
		if ctx, _ := orders.Begin(ended, id); profiler.Duplicate(ctx) == nil {
			t.Errorf("the message %q is not refused: %v", id, context.Cause(ctx))
		}
	}
}

// leave has a predecessor leave a message in flight.
func (s *side) leave(id string) error {
	b, err := Message{ID: id, Workflow: "orders", State: InFlight, Attempts: 1, Instance: "b"}.MarshalBinary()
	if err == nil {
		_, err = s.named.Write(context.Background(), id, b, true)
	}
	return err
}

// A new master does again what the last one left, all at once. There is no room for all
// of the events, and yet nothing that is done stays in flight.
func TestWhatIsRedoneIsNotInFlight(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(t, 1)
	const left = 3000

	for n := range left {
		if err := a.leave(fmt.Sprint("o-", n)); err != nil {
			t.Fatal(err)
		}
	}

	p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{a.Mirror}, Buffer: 128})
	if err != nil {
		t.Fatal(err)
	}

	orders, validate := p.Workflow("orders"), p.Service("validate")
	for _, m := range a.InFlight() { // nobody takes the events yet
		_ = orders.Do(t.Context(), m.ID, func(ctx context.Context) error {
			return validate.Do(ctx, "", func(context.Context) error { return nil })
		})
	}
	if p.Stats().Untold == 0 {
		t.Error("there was room for everything")
	}

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := p.Run(ctx); err != nil {
		t.Fatal(err)
	}
	if n := len(a.InFlight()); n > 0 {
		t.Errorf("all %d messages are done, and %d are said to be in flight", left, n)
	}
}
