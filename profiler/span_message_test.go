package profiler_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestEndOfAFencedStepOutsideAWorkflowEndsAMessage(t *testing.T) {
	tp := new(tape)
	showRule(t, "and only that end says so", func(r *rig) {
		go func() { _ = r.p.Run(r.Context()) }()
		send := r.p.Producer("send", profiler.Fence())
		_ = send.Do(r.Context(), "m1", forbidden)
		_ = r.orders.Do(r.Context(), "m1", func(ctx context.Context) error { return send.Do(ctx, "", succeed) })
		flush(r, r.p)

		var ends []profiler.Phase
		for _, e := range tp.events {
			if e.Phase != profiler.Started {
				ends = append(ends, e.Message)
			}
		}
		r.equal(slices.Equal(ends, []profiler.Phase{profiler.Failed, 0, 0}), true)
	}, tp)
}

// TestFlights: of two messages with one id the later has the greater number.
func TestFlights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tp := new(tape)
		p := start(t, profiler.Config{Plugins: []profiler.Plugin{tp}})
		synctest.Wait()
		for range 3 {
			_ = p.Workflow("orders").Do(t.Context(), "m1", func(ctx context.Context) error {
				return p.Service("check").Do(ctx, "", work(nil))
			})
		}
		flush(t, p)
		var flights []uint32
		for _, e := range tp.events {
			flights = append(flights, e.Flight)
		}
		if !slices.IsSorted(flights) || len(slices.Compact(flights)) != 3 {
			t.Errorf("flights %d, want three numbers that rise", flights)
		}
	})
}
