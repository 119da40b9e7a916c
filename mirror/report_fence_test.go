package mirror

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// The first fence of a new master waits for the slaves, which are about to find it.
func TestFenceWaitsForSlaves(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	a.promote(t, 1)
	a.Reset() // a term begins
	fenced := make(chan error)
	go func() {
		fenced <- a.profiler.Workflow("orders").Do(t.Context(), "o-1", func(ctx context.Context) error {
			return a.profiler.Producer("publish", profiler.Fence()).Do(ctx, "", func(context.Context) error { return nil })
		})
	}()
	for !a.Left("o-1") { // the fence is under way
		runtime.Gosched()
	}
	b.follow(t, a, 1)
	if err := <-fenced; err != nil {
		t.Error(err)
	}
}

func TestFence(t *testing.T) {
	for name, mode := range modes {
		t.Run(name, func(t *testing.T) {
			a := start(t, "a", mode)
			publish := a.profiler.Producer("publish", profiler.Fence())
			orders := a.profiler.Workflow("orders")
			try := func(id string) error {
				return orders.Do(t.Context(), id, func(ctx context.Context) error {
					return publish.Do(ctx, "", func(context.Context) error { return nil })
				})
			}
			if err := try("slave"); !errors.Is(err, cache.ErrNotMaster) {
				t.Errorf("no master: %v", err)
			}
			a.promote(t, 1)
			if err := try("alone"); !errors.Is(err, cache.ErrNoReplica) {
				t.Errorf("no slave: %v", err)
			}
			a.settled(t)
			if m, _ := a.Get("alone"); m.State != Failed || m.Doubt("") || m.Published("") {
				t.Errorf("a step that did not run is told of: %+v", m)
			}

			b := start(t, "b", mode)
			b.follow(t, a, 1)
			func() {
				in, span := orders.BeginPayload(t.Context(), "m", []byte("a spoon"))
				defer span.End(nil)
				_ = publish.Do(in, "", func(ctx context.Context) error {
					// Here, with no more ado, the slave knows.
					m, ok := b.Get("m")
					if !ok || m.State != InFlight || !m.Doubt("publish") || m.Workflow != "orders" || string(m.Payload) != "a spoon" {
						t.Errorf("the slave knows %+v", m)
					}
					d, ok := profiler.Lease(ctx)
					if !ok || time.Until(d) < 50*time.Second || time.Until(d) > time.Minute {
						t.Errorf("deadline %v, %v", d, ok)
					}
					return nil
				})
			}()
			a.open.Store(false)
			if err := try("closed"); !errors.Is(err, cache.ErrNotMaster) {
				t.Errorf("closed guard: %v", err)
			}
			a.open.Store(true)
			b.stop()
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			for { // until the master has noticed
				if err := try("gone"); errors.Is(err, cache.ErrNoReplica) {
					break
				} else if err != nil || ctx.Err() != nil {
					t.Fatalf("the slave is gone: %v", err)
				}
			}
			a.cache.Release()
			if err := try("deposed"); !errors.Is(err, cache.ErrNotMaster) {
				t.Errorf("deposed: %v", err)
			}
			a.settledHere(t)
			if st := a.Stats(); st.InFlight != 0 || st.NotMaster == 0 || st.Refused < 5 || st.Fences == 0 {
				t.Errorf("stats %+v", st)
			}
		})
	}
}

// The guard counts after the ack, too: mastership may end while a fence waits.
func TestFenceLooksAgain(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	a.promote(t, 1)
	b.follow(t, a, 1)
	looks := 0
	m, err := New(Config{Cache: a.cache, Guard: func() (bool, time.Duration) { looks++; return looks == 1, 0 }})
	if err != nil {
		t.Fatal(err)
	}
	h := newHooks(t)
	e := at(1, h.publish, 2, profiler.Started, 0)
	if _, err := m.Fence(t.Context(), "m", e); !errors.Is(err, cache.ErrNotMaster) || looks != 2 {
		t.Errorf("%v after %d looks, want ErrNotMaster after 2", err, looks)
	}
}

// A message is delivered again while it is handled, and the second workflow is
// over at once: its successor still finds what the first one has not finished.
func TestSecondIsShort(t *testing.T) {
	for name, err := range map[string]error{"completed": nil, "failed": errors.New("being handled already")} {
		t.Run(name, func(t *testing.T) {
			a, b := start(t, "a", nil), start(t, "b", nil)
			a.promote(t, 1)
			b.follow(t, a, 1)
			orders := a.profiler.Workflow("orders")
			_, _ = orders.Begin(t.Context(), "o-17")
			a.settled(t)
			_ = orders.Do(t.Context(), "o-17", func(context.Context) error { return err })
			a.settled(t)
			a.stop()
			b.promote(t, 2)
			if left := b.InFlight(); b.Seen("o-17") || len(left) != 1 || left[0].Attempts != 2 {
				t.Errorf("seen as done: %v, in flight: %+v", b.Seen("o-17"), left)
			}
		})
	}
}

// overfull is a plugin whose queue was full whenever a workflow began.
type overfull struct{ *Mirror }

func (o overfull) Observe(batch []profiler.Event) {
	began := func(e profiler.Event) bool { return e.Step.Kind() == profiler.Workflow && e.Phase == profiler.Started }
	o.Mirror.Observe(slices.DeleteFunc(slices.Clone(batch), began))
	o.Lost(1)
}

// listening is a profiler that runs and has that plugin.
func listening(t *testing.T, pl profiler.Plugin) *profiler.Profiler {
	t.Helper()
	p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{pl}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- p.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	for errors.Is(p.Flush(ctx), profiler.ErrNotRunning) {
		runtime.Gosched()
	}
	return p
}

// A workflow whose start was not heard still runs when its fenced producer has
// completed: it is in flight for a successor, not done.
func TestFenceStartLost(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	a.promote(t, 1)
	b.follow(t, a, 1)
	ctx, p := t.Context(), listening(t, overfull{a.Mirror})
	flush := func() {
		t.Helper()
		if err := p.Flush(ctx); err != nil {
			t.Fatal(err)
		}
		if err := a.cache.Flush(ctx); err != nil {
			t.Fatal(err)
		}
	}

	run, span := p.Workflow("orders").Begin(ctx, "o-17")
	if err := p.Producer("publish", profiler.Fence()).Do(run, "", func(context.Context) error { return nil }); err != nil {
		t.Fatal(err)
	}
	flush()
	if left := b.InFlight(); b.Seen("o-17") || len(left) != 1 {
		t.Errorf("while it runs: seen as done %v, in flight %+v", b.Seen("o-17"), left)
	}
	span.End(nil)
	flush()
	if left := b.InFlight(); !b.Seen("o-17") || len(left) != 0 {
		t.Errorf("when it has ended: seen as done %v, in flight %+v", b.Seen("o-17"), left)
	}
}

// slowFence lets things happen before the mirror is asked.
type slowFence struct {
	*Mirror
	before func()
}

func (s *slowFence) Fence(ctx context.Context, id string, ev profiler.Event) (context.Context, error) {
	if s.before != nil {
		s.before()
	}
	return s.Mirror.Fence(ctx, id, ev)
}

// A workflow that ends while the fence of its producer is asked once more has
// ended: the message is not in flight again, and nothing may be published.
func TestFenceAgainAfterTheEnd(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	a.promote(t, 1)
	b.follow(t, a, 1)
	f := &slowFence{Mirror: a.Mirror}
	ctx, p := t.Context(), listening(t, f)
	run, workflow := p.Workflow("orders").Begin(ctx, "o-17")
	_, publish := p.Producer("publish", profiler.Fence()).Begin(run, "")
	if _, err := publish.Fence(run); err != nil {
		t.Errorf("the workflow runs: %v", err)
	}

	f.before = func() {
		workflow.End(nil)
		if err := p.Flush(ctx); err != nil {
			t.Error(err)
		}
	}
	if _, err := publish.Fence(run); !errors.Is(err, profiler.ErrEnded) {
		t.Errorf("the workflow has ended: %v, want ErrEnded", err)
	}

	if err := errors.Join(p.Flush(ctx), a.cache.Flush(ctx)); err != nil {
		t.Fatal(err)
	}
	if left := b.InFlight(); !b.Seen("o-17") || len(left) != 0 {
		t.Errorf("seen as done %v, in flight %+v", b.Seen("o-17"), left)
	}
}

// Fenced steps without a workflow are one message, too, if they have one id at
// once: it is in flight until the last of them has ended, and done if one was.
func TestFencedAtOnce(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	a.promote(t, 1)
	b.follow(t, a, 1)
	bad := errors.New("no stock")

	for id, step := range map[string]*profiler.Step{
		"producers": a.profiler.Producer("publish", profiler.Fence()),
		"workflows": a.profiler.Workflow("orders", profiler.Fence()),
	} {
		_, one := step.Begin(t.Context(), id)
		_, two := step.Begin(t.Context(), id)
		two.End(nil)
		a.settled(t)
		if m, _ := b.Get(id); m.State != InFlight {
			t.Errorf("%s: one goes on, and the message is %v", id, m.State)
		}

		one.End(&bad)
		a.settled(t)
		if m, _ := b.Get(id); m.State != Done || len(m.Steps) != 0 {
			t.Errorf("%s: one was done, and the message is %v, %+v", id, m.State, m.Steps)
		}
	}
}

// Why a workflow failed is not forgotten for its producer that was still waiting.
func TestErrorBesideTheFence(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	a.promote(t, 1)
	b.follow(t, a, 1)
	f := &slowFence{Mirror: a.Mirror}
	ctx, p := t.Context(), listening(t, f)
	run, workflow := p.Workflow("orders").Begin(ctx, "o-17")
	bad := errors.New("no stock")
	f.before = func() { workflow.End(&bad) }
	_, publish := p.Producer("publish", profiler.Fence()).Begin(run, "")
	publish.End(nil)
	if err := p.Flush(ctx); err != nil {
		t.Fatal(err)
	}
	if m, _ := a.Get("o-17"); m.State != Failed || m.Error != bad.Error() {
		t.Errorf("the message is %v with the error %q, want failed with %q", m.State, m.Error, bad)
	}
}
