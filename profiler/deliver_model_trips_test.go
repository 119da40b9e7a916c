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

	"golang.org/x/sync/errgroup"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// TestDeliveriesModelWithParallelEffects books trips through the faults of TestDeliveriesModel, and loses answers. If
// an undone trip keeps a booking of which its handler has never learnt, the advice has to name it. A trip that undoes
// all that it has attempted keeps nothing, and gets no advice.
func TestDeliveriesModelWithParallelEffects(t *testing.T) {
	withAndWithoutRehearsal(t, runModelWithParallelEffects)
}

func runModelWithParallelEffects(t *testing.T, rehearses bool) {
	named := 0
	for seed := *firstHistory; seed < *firstHistory+uint64(*histories) && !t.Failed(); seed++ {
		synctest.Test(t, func(t *testing.T) {
			w, trips := newWorld(t, seed, rehearses), make([]modelTrip, 8)
			var all sync.WaitGroup
			for i := range trips {
				trips[i] = modelTrip{w: w, id: fmt.Sprint("t-", i), undoesAll: i%4 == 0}
				all.Go(trips[i].deliver)
			}

			for range 12 {
				w.pause(15 * time.Millisecond)
				w.fault()
			}
			all.Wait()
			for i := range trips {
				named += trips[i].named
			}
			time.Sleep(2 * time.Hour) // for the timers of the leases
		})

		if t.Failed() {
			t.Logf("replay with: go test ./profiler -run %s -histories=1 -history=%d", t.Name(), seed)
		}
	}

	if t.Logf("%d bookings were left and named", named); *histories >= 10 && named == 0 {
		t.Error("no history has left a booking")
	}
}

// modelTrip is one trip, with its source and its receivers.
type modelTrip struct {
	w         *world
	id        string
	undoesAll bool
	parts     [3]modelBooking
	named     int
}

type modelBooking struct {
	// booked is the receiver's state, and answered says that the handler has got an outcome.
	booked, answered bool
	// undone says that the handler has called the undo, so that it does so again in later deliveries.
	undone bool
}

func (trip *modelTrip) deliver() {
	for range 10_000 {
		trip.w.pause(20 * time.Millisecond)
		m := trip.w.present()
		switch err := m.p.Workflow("trips").Deliver(trip.w.t.Context(), trip.id, trip.handle); {
		case errors.Is(err, delivery.ErrCancelled):
			_ = m.l.Retry(trip.id) // the master may have changed
		case err == nil, profiler.IsPermanent(err):
			trip.check()
			return
		}
	}
	trip.w.t.Errorf("%s never ends", trip.id)
}

func (trip *modelTrip) check() {
	t, records := trip.w.t, trip.w.cluster.Records()
	r := records[slices.IndexFunc(records, func(r record.Record) bool { return r.Key == trip.id })]
	if len(r.UndoEffects()) == 0 || r.Stage() == record.StageCancelled {
		return
	}
	for i, b := range trip.parts {
		isIt := func(e record.Effect) bool { return e.ID == fmt.Sprint(i) }
		switch {
		case trip.undoesAll && (b.booked || r.Loose.IsSet()):
			t.Errorf("%s has undone everything, but has %+v and the loose end %+v", trip.id, b, r.Loose)
		case !b.booked, b.answered:
		case !r.Loose.IsSet(), !slices.ContainsFunc(r.Unknown(), isIt):
			t.Errorf("%s keeps the booking %d without advice", trip.id, i)
		default:
			trip.named++
		}
	}
}

func (trip *modelTrip) handle(ctx context.Context) error {
	g, group := errgroup.WithContext(ctx)
	var errs [3]error
	for i := range trip.parts {
		g.Go(func() error {
			b := &trip.parts[i]
			trip.w.pause(time.Millisecond)
			errs[i] = effect(group, "book", fmt.Sprint(i), func(ctx context.Context) error { return trip.book(ctx, b) })
			b.answered = b.answered || errs[i] == nil
			return errs[i]
		})
	}

	err := g.Wait()
	if !profiler.IsPermanent(err) {
		return err
	}

	for i := range trip.parts {
		b := &trip.parts[i]
		if b.undone = b.undone || trip.undoesAll || errs[i] == nil; b.undone {
			_ = profiler.Undo(ctx, "cancel", fmt.Sprint(i), func(context.Context, string) error {
				if trip.w.pause(5 * time.Millisecond); trip.w.chance(15) {
					return errClosed
				}
				b.booked = false
				return nil
			})
		}
	}
	return err
}

func (trip *modelTrip) book(ctx context.Context, b *modelBooking) error {
	b.booked = b.booked || !trip.w.chance(30)
	switch trip.w.pause(5 * time.Millisecond); {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case trip.w.chance(15):
		return errors.New("the answer is lost")
	case !b.booked:
		return profiler.Permanent(errors.New("refused"))
	}
	return nil
}
