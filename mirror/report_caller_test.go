package mirror

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

type parcel string

func (p parcel) ID() string { return string(p) }

func succeed(context.Context) error { return nil }

// pair returns a master and its slave.
func pair(t *testing.T) (a, b *side) {
	a, b = start(t, "a", nil), start(t, "b", nil)
	a.promote(t, 1)
	b.follow(t, a, 1)
	return a, b
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestStepWithAnIDOfItsOwnCountsForItsCaller(t *testing.T) {
	a, b := pair(t)
	p, shipped := a.profiler, 0
	ship := profiler.Dedupe(a.Mirror, profiler.Wrap(p.Producer("ship", profiler.Fence()),
		func(context.Context, parcel) error { shipped++; return nil }))
	ctx, order := p.Workflow("orders").Begin(t.Context(), "o-1")
	defer order.End(nil)
	must(t, ship(ctx, "p-1"))
	must(t, ship(ctx, "p-1"))
	_, weigh := p.Service("weigh").Begin(ctx, "p-2")
	defer weigh.End(nil)
	a.settled(t)

	left := b.InFlight()
	if len(left) != 1 || !left[0].Published("ship") || len(left[0].Open()) != 1 || left[0].Step != "weigh" {
		t.Errorf("the slave has %+v in flight", left)
	}
	if shipped != 1 || !b.Seen("p-1") || b.Seen("p-2") {
		t.Errorf("shipped %d times; seen p-1 %v, p-2 %v", shipped, b.Seen("p-1"), b.Seen("p-2"))
	}
}

func TestStepKeepsAnIDThatNamesAnotherOpenMessage(t *testing.T) {
	a, _ := pair(t)
	orders := a.profiler.Workflow("orders")
	ctx, first := orders.Begin(t.Context(), "o-1")
	defer first.End(nil)
	_, second := orders.Begin(t.Context(), "o-2")
	defer second.End(nil)
	must(t, a.profiler.Producer("ship", profiler.Fence()).Do(ctx, "o-2", succeed))
	a.settled(t)
	if left := a.InFlight(); len(left) != 2 || left[0].Published("") || !left[1].Published("ship") {
		t.Errorf("in flight: %+v", left)
	}
}

func TestFencedStepIsAMessageIfItsCallerCannotHaveIt(t *testing.T) {
	a, _ := pair(t)
	ship := a.profiler.Producer("ship", profiler.Fence())
	ctx, order := a.profiler.Workflow("orders").Begin(t.Context(), "o-1")
	for n := range maxOpenSteps + 1 {
		inner, span := ship.Begin(ctx, fmt.Sprint("p-", n))
		must(t, context.Cause(inner))
		defer span.End(nil)
	}
	if !a.Left(fmt.Sprint("p-", maxOpenSteps)) {
		t.Error("the parcel for which the order has no room is not in flight")
	}
	order.End(nil)
	must(t, ship.Do(ctx, "late", succeed))
	failure := errors.New("no carrier")
	_ = ship.Do(ctx, "failed", func(context.Context) error { return failure })
	if a.settled(t); !a.Seen("late") || a.Seen("failed") {
		t.Errorf("after the order's end: seen late %v, failed %v", a.Seen("late"), a.Seen("failed"))
	}
}

func TestFencedStepThatOutlivesItsCallerStaysInFlight(t *testing.T) {
	a, b := pair(t)
	ship := a.profiler.Producer("ship", profiler.Fence())
	ctx, order := a.profiler.Workflow("orders").Begin(t.Context(), "o-1")
	must(t, ship.Do(ctx, "early", succeed))
	_, good := ship.Begin(ctx, "good")
	_, bad := ship.Begin(ctx, "bad")
	order.End(nil)
	a.settled(t)
	if left := b.InFlight(); len(left) != 2 || !b.Left("good") || !left[0].Doubt("ship") || !b.Seen("o-1") {
		t.Fatalf("the slave has %+v in flight", left)
	}
	failure := errors.New("no carrier")
	good.End(nil)
	bad.End(&failure)
	if a.settled(t); len(b.InFlight()) != 0 || !b.Seen("good") || b.Seen("bad") {
		t.Errorf("in flight %+v; seen good %v, bad %v", b.InFlight(), b.Seen("good"), b.Seen("bad"))
	}
}

func TestParcelIsSeenWhetherItEndsBeforeItsCallerOrAfter(t *testing.T) {
	const orders = 200
	a, _ := pair(t)
	ship := a.profiler.Producer("ship", profiler.Fence())
	var shipping sync.WaitGroup

	for n := range orders {
		ctx, order := a.profiler.Workflow("orders").Begin(t.Context(), fmt.Sprint("o-", n))
		began := make(chan struct{})
		shipping.Go(func() {
			_, span := ship.Begin(ctx, fmt.Sprint("p-", n)) // a refused parcel would not be seen
			close(began)
			span.End(nil)
		})
		if n%2 == 0 {
			<-began
		}
		order.End(nil)
	}

	shipping.Wait()
	a.settled(t)
	for n := range orders {
		if !a.Seen(fmt.Sprint("p-", n)) || !a.Seen(fmt.Sprint("o-", n)) {
			t.Errorf("order %d or its parcel is not done", n)
		}
	}
}
