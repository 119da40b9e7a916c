package profiler_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// This file takes programs without any option through the faults of TestDeliveriesModel. Each of them ignores errors.

// runCareless runs the histories of a model. Each has eight sources, which run at the same time as the faults.
func runCareless(t *testing.T, source func(w *world, id string)) {
	for seed := *firstHistory; seed < *firstHistory+uint64(*histories) && !t.Failed(); seed++ {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, seed, false)
			w.cluster.MaxInFlight = 100

			var sources sync.WaitGroup
			for i := range 8 {
				sources.Go(func() { source(w, fmt.Sprint("o-", i)) })
			}
			for range 12 {
				w.pause(15 * time.Millisecond)
				w.fault()
			}

			sources.Wait()
			time.Sleep(2 * time.Hour) // for the timers of the leases
		})

		if t.Failed() {
			t.Logf("replay with: go test ./profiler -run %s -histories=1 -history=%d", t.Name(), seed)
		}
	}
}

// insist delivers a message until it is done. It plays the operator too, who retries whatever is closed.
func (w *world) insist(id string, deliver func(m *modelMaster) error) {
	for range 10_000 {
		w.pause(20 * time.Millisecond)
		m := w.present()
		err := deliver(m)
		if err == nil {
			return
		}

		for _, r := range w.cluster.Records() {
			if profiler.IsPermanent(err) && r.Stage().IsClosed() {
				_ = m.l.Retry(r.Key) // The master may have changed.
			}
		}
	}
	w.t.Errorf("%s never ends", id)
}

// flaky returns a function that fails at times, and otherwise sets *arrived.
func (w *world) flaky(arrived *bool) func(context.Context) error {
	return func(context.Context) error {
		w.pause(3 * time.Millisecond)
		if w.chance(25) {
			return errClosed
		}
		*arrived = true
		return nil
	}
}

// A request answers each failure with a success. It must not be done while its last effect is missing.
func TestDeliveriesModelWithHiddenFailures(t *testing.T) {
	runCareless(t, func(w *world, id string) {
		var charged, shipped bool
		handle := func(ctx context.Context) error {
			if effect(ctx, "charge", "", w.flaky(&charged)) == nil {
				_ = effect(ctx, "ship", "", w.flaky(&shipped))
			}
			return nil
		}

		w.insist(id, func(m *modelMaster) error {
			request := &delivery.Exchange{Fingerprint: id, InfersOutcome: true}
			return m.p.Workflow("orders").Deliver(delivery.WithExchange(w.t.Context(), request), id, handle)
		})
		if !charged || !shipped {
			w.t.Errorf("%s is done with charged = %v and shipped = %v, want both", id, charged, shipped)
		}
	})
}

// A batch ignores the errors of its rows, also inside an effect. It must not be done while a row is missing.
func TestDeliveriesModelWithIgnoredRows(t *testing.T) {
	runCareless(t, func(w *world, id string) {
		arrived := make([]bool, 3)

		w.insist(id, func(m *modelMaster) error {
			send := func(ctx context.Context, row int) error {
				_ = m.p.Workflow("rows").Deliver(ctx, fmt.Sprint(id, "/", row), shipping(w.flaky(&arrived[row])))
				return nil
			}
			return m.p.Workflow("batches").Deliver(w.t.Context(), id, func(ctx context.Context) error {
				inEffect := func(ctx context.Context) error { return send(ctx, 2) }
				return errors.Join(send(ctx, 0), send(ctx, 1), effect(ctx, "rest", "", inEffect))
			})
		})

		for row := range arrived {
			if !arrived[row] && !w.wasCancelled(fmt.Sprint(id, "/", row)) {
				w.t.Errorf("%s is done without its row %d", id, row)
			}
		}
	})
}

// wasCancelled reports whether a fault has cancelled the message with this key.
func (w *world) wasCancelled(key string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Contains(w.cancelled, key)
}

// A source hands each order over once, partly during planned stops. Resume has to ship each of them exactly once.
func TestDeliveriesModelWithResume(t *testing.T) {
	for seed := *firstHistory; seed < *firstHistory+uint64(*histories) && !t.Failed(); seed++ {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, seed, false)
			w.cluster.MaxInFlight = 100
			w.calm = true

			const terms, ordersInTerm = 3, 8
			shipments := map[string]int{}
			ship := shipping(func(ctx context.Context) error {
				w.pause(5 * time.Millisecond)
				w.mu.Lock()
				defer w.mu.Unlock()
				shipments[profiler.ID(ctx)]++
				return nil
			})

			for term := range terms {
				w.serveUntilStop(fmt.Sprint("o-", term, "-"), ordersInTerm, ship)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_ = w.present().p.Workflow("orders").Resume(ctx, ship)

			for id, n := range shipments {
				if n != 1 {
					t.Errorf("history %d ships %s %d times, want once", seed, id, n)
				}
			}
			if len(shipments) != terms*ordersInTerm {
				t.Errorf("history %d ships %d orders, want %d", seed, len(shipments), terms*ordersInTerm)
			}
			time.Sleep(2 * time.Hour) // for the timers of the leases
		})
	}
}

// serveUntilStop delivers some orders beside Resume while a planned stop begins, and then hands over.
func (w *world) serveUntilStop(prefix string, count int, handle func(context.Context) error) {
	m := w.present()
	orders := m.p.Workflow("orders")
	program, signal := context.WithCancel(w.t.Context())

	var calls sync.WaitGroup
	calls.Go(func() { _ = orders.Resume(program, handle) })
	synctest.Wait()

	for i := range count {
		calls.Go(func() {
			w.pause(20 * time.Millisecond)
			_ = orders.Deliver(program, fmt.Sprint(prefix, i), handle)
		})
	}

	w.pause(15 * time.Millisecond)
	m.l.Drain(time.Second)
	m.l.AwaitEffects(time.Second)
	signal()
	calls.Wait()
	w.takeOver(false)
}
