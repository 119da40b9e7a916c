package adapters

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

const callers = 6

// underLoad calls fn while callers place orders, and then waits until each has had its last order answered and
// shipped. Callers repeat what was not answered, and nothing else.
func (s *shop) underLoad(fn func()) {
	s.t.Helper()
	ctx, cancel := context.WithCancel(s.t.Context())
	var stop atomic.Bool
	var busy sync.Map // the orders that are being placed
	var all sync.WaitGroup
	defer all.Wait()
	defer cancel()
	for range callers {
		all.Go(func() {
			for !stop.Load() && ctx.Err() == nil {
				n := s.placed.Add(1)
				kind := []string{plain, plain, plain, late, plain, plain, abandoned}[n%7]
				order := fmt.Sprint(kind, "-", n)
				busy.Store(order, true)
				s.place(ctx, order, kind != plain)
				busy.Delete(order)
			}
		})
	}
	fn()
	stop.Store(true)
	timeout := time.AfterFunc(patience, func() {
		for order := range busy.Range {
			s.t.Errorf("%s is lost or never answered, and arrived as %q", order, s.carrier.received()[order.(string)])
		}
		cancel()
	})
	all.Wait()
	if !timeout.Stop() {
		s.t.FailNow()
	}
}

// place returns when the order is answered and has reached the carrier. An impatient caller gives up its first
// attempt at the worst moment, which is when the carrier has the order.
func (s *shop) place(ctx context.Context, order string, impatient bool) {
	shipped, arrived := context.WithCancel(ctx)
	defer arrived()
	s.carrier.expect(order, arrived)
	attempt := func(ctx context.Context) error {
		if !s.source.broker {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, time.Second)
			defer cancel()
		}
		return s.source.send(ctx, order)
	}
	first := ctx
	if impatient && !s.source.broker {
		first = shipped
	}
	for err := attempt(first); err != nil && ctx.Err() == nil; err = attempt(ctx) {
		time.Sleep(100 * time.Millisecond) // the caller's backoff
	}
	<-shipped.Done()
}

// awaitOrders waits until the carrier has received some more orders.
func (s *shop) awaitOrders() {
	s.t.Helper()
	want := len(s.carrier.received()) + 25
	if lab.Full() {
		want += 200
	}
	lab.Wait(s.t, "more orders", patience, func() bool { return len(s.carrier.received()) >= want })
}
