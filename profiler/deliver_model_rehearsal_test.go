package profiler_test

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"log"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// withAndWithoutRehearsal runs the histories of a model twice. The same rules have to hold under a rehearsal.
func withAndWithoutRehearsal(t *testing.T, run func(t *testing.T, rehearses bool)) {
	discardLog(t)
	t.Run("plain", func(t *testing.T) { run(t, false) })
	t.Run("rehearsed", func(t *testing.T) { run(t, true) })
}

// TestDeliveriesModelIsTheSameUnderARehearsal compares histories call by call. The other models cannot, because their
// faults depend on the clock, which a restart moves. Here each fault depends only on the call that it hits.
func TestDeliveriesModelIsTheSameUnderARehearsal(t *testing.T) {
	logged := &stage{T: t}
	defer log.SetOutput(log.Writer())
	log.SetOutput(logged)

	restarts := 0
	for seed := *firstHistory; seed < *firstHistory+uint64(*histories*5) && !t.Failed(); seed++ {
		synctest.Test(t, func(t *testing.T) {
			plain := playHistory(t, seed, false)
			rehearsed := playHistory(t, seed, true)
			restarts += rehearsed.runs - plain.runs

			if !maps.Equal(rehearsed.calls, plain.calls) {
				t.Errorf("history %d: calls = %v, want %v", seed, rehearsed.calls, plain.calls)
			}
			if !slices.Equal(rehearsed.outcomes, plain.outcomes) {
				t.Errorf("history %d: outcomes = %q, want %q", seed, rehearsed.outcomes, plain.outcomes)
			}
		})
	}

	if restarts == 0 {
		t.Error("no handler has begun again")
	}
	logged.wantLog("differs in a replay", 0)
	logged.wantLog("never called it again", 0)
}

// orderHistory is one order, which is delivered until it has ended.
type orderHistory struct {
	seed     uint64
	cluster  memory.Cluster
	outcomes []string
	runs     int

	mu    sync.Mutex     // guards calls
	calls map[string]int // how often the receiver has got each key
}

func playHistory(t *testing.T, seed uint64, rehearses bool) *orderHistory {
	h := &orderHistory{seed: seed, calls: map[string]int{}}
	for range 100 {
		p, l := masterOf(&h.cluster, false)
		if rehearses {
			l.Rehearse()
		}

		err := p.Workflow("orders", profiler.Attempts(4)).Deliver(t.Context(), "o-17", h.handle)
		l.End()
		r := h.cluster.Records()[0]
		h.outcomes = append(h.outcomes, fmt.Sprint(err == nil, r.Stage(), r.Attempts, r.Failures, r.Repeated, r.Loose))
		if err == nil || profiler.IsPermanent(err) {
			return h
		}
	}

	t.Fatalf("history %d never ends", seed)
	return nil
}

// receive is the receiver of all effects.
func (h *orderHistory) receive(_ context.Context, key string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.calls[key]++

	switch crc32.ChecksumIEEE(fmt.Append(nil, h.seed, key, h.calls[key])) % 13 {
	case 0:
		return errClosed
	case 1:
		return errRejected
	}
	return nil
}

func (h *orderHistory) effect(ctx context.Context, name, id string) error {
	_, err := profiler.Effect(ctx, name, id, func(ctx context.Context, key string) (any, error) {
		return nil, h.receive(ctx, key)
	})
	return err
}

// handle has a fallback, parts with inner effects, parallel effects, and two undos.
func (h *orderHistory) handle(ctx context.Context) (err error) {
	h.runs++
	if err = h.effect(ctx, "card", ""); profiler.IsPermanent(err) {
		err = h.effect(ctx, "invoice", "")
	}
	if err != nil {
		return err
	}

	pack := func(ctx context.Context, _ string, _ int) error { return h.effect(ctx, "label", "") }
	if err := profiler.Each(ctx, "pack", upTo(int(h.seed%4)), 1, pack); err != nil {
		return err
	}

	var parcels sync.WaitGroup
	errs := make([]error, 2)
	for i := range errs {
		parcels.Go(func() { errs[i] = h.effect(ctx, "weigh", fmt.Sprint(i)) })
	}
	parcels.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}

	if err = h.effect(ctx, "ship", ""); profiler.IsPermanent(err) {
		err = errors.Join(err, profiler.Undo(ctx, "refund", "", h.receive))
		err = errors.Join(err, profiler.Undo(ctx, "restock", "", h.receive))
	}
	return err
}
