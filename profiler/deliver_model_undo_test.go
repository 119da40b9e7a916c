package profiler_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// TestDeliveriesModelWithUndos delivers sagas through the faults of TestDeliveriesModel. Half of them are graceful. The
// stock changes between deliveries, receivers fail before and after they act, and an operator retries what has failed.
func TestDeliveriesModelWithUndos(t *testing.T) { withAndWithoutRehearsal(t, runModelWithUndos) }

func runModelWithUndos(t *testing.T, rehearses bool) {
	seen := map[string]int{}
	for seed := *firstHistory; seed < *firstHistory+uint64(*histories) && !t.Failed(); seed++ {
		synctest.Test(t, func(t *testing.T) {
			w, sagas := newWorld(t, seed, rehearses), make([]*modelSaga, 8)
			var all sync.WaitGroup
			for i := range sagas {
				s := &modelSaga{w: w, id: fmt.Sprint("o-", i), careless: i%4 > 1, seen: map[string]bool{}}
				if sagas[i] = s; i%2 == 0 {
					s.options = append(s.options, profiler.Graceful())
				}
				all.Go(s.deliver)
			}

			for range 12 {
				w.pause(30 * time.Millisecond)
				w.present().l.SetGrace(10 * time.Millisecond)
				w.present().l.SignalIn(20 * time.Millisecond)
				w.fault()
			}

			w.mu.Lock()
			w.calm = true
			w.mu.Unlock()
			all.Wait()

			for _, s := range sagas {
				for what := range s.seen {
					seen[what]++
				}
			}
			time.Sleep(2 * time.Hour) // for the timers of the leases
		})

		if t.Failed() {
			t.Logf("replay with: go test ./profiler -run %s -histories=1 -history=%d", t.Name(), seed)
		}
	}

	if *histories >= 100 && min(seen["ship"], seen["refund"], seen["cancel while owed"]) == 0 {
		t.Errorf("the histories had only %v", seen)
	}
}

// modelSaga is one order, with its source and its receivers.
type modelSaga struct {
	w       *world
	id      string
	options []profiler.StepOption
	// careless says that the handler undoes after any error, and ignores the errors of its undos.
	careless bool

	// undoing says that an undo has reached its receiver, and seen has what the receivers have done.
	undoing bool
	seen    map[string]bool
	// isShipped says that the last call of the effect "ship" has succeeded, so that the order cannot be sold out.
	isShipped bool
}

// deliver delivers the order until it is done, or has failed for good three times.
func (s *modelSaga) deliver() {
	t, failures := s.w.t, 0
	for range 10_000 {
		s.w.pause(20 * time.Millisecond)
		m := s.w.present()
		err := m.p.Workflow("orders", s.options...).Deliver(t.Context(), s.id, s.handle)
		owes := s.undoing && (!s.seen["refund"] || !s.seen["restock"])

		switch {
		case err == nil && (s.undoing || !s.seen["ship"]):
			t.Errorf("%s is done after %v", s.id, s.seen)
		case !profiler.IsPermanent(err):
		case !owes:
			failures++
		case errors.Is(err, delivery.ErrCancelled):
			s.seen["cancel while owed"] = true
		default:
			t.Errorf("%s has failed for good after %v: %v", s.id, s.seen, err)
		}

		if err == nil || failures == 3 || t.Failed() {
			return
		}
		_ = m.l.Retry(s.id) // it may be in flight
	}
	t.Errorf("%s never ends", s.id)
}

func (s *modelSaga) handle(ctx context.Context) (err error) {
	do := func(name string) error {
		return effect(ctx, name, "", func(context.Context) error { return s.receive(name) })
	}

	undo := func(name string) error {
		return profiler.Undo(ctx, name, "", func(context.Context, string) error {
			s.undoing = true
			return s.receive(name)
		})
	}

	if err := do("charge"); err != nil {
		return err
	}
	defer func() {
		if s.careless && err != nil {
			_, _ = undo("refund"), undo("restock")
		} else if profiler.IsPermanent(err) {
			err = errors.Join(err, undo("refund"), undo("restock"))
		}
	}()

	if !s.isShipped && s.w.chance(30) {
		return profiler.Permanent(errors.New("sold out"))
	}
	err = do("ship")
	s.isShipped = err == nil
	return err
}

func (s *modelSaga) receive(name string) error {
	if name == "ship" && s.undoing {
		s.w.t.Errorf("%s is shipped after an undo", s.id)
	}
	s.w.pause(5 * time.Millisecond)
	switch {
	case s.w.chance(15):
		return errClosed
	case name != "charge" && s.w.chance(15):
		return profiler.Permanent(errors.New("refused"))
	}
	if s.seen[name] = true; s.w.chance(5) {
		return errors.New("the answer is lost")
	}
	return nil
}
