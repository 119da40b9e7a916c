package profiler_test

import (
	"context"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestRulesOfDedupeForAParcel(t *testing.T) {
	// sending returns a function under Dedupe that calls each fn as a producer, and returns the error of the last one.
	sending := func(r *rig, fns ...func(context.Context) error) func(context.Context, note) error {
		return profiler.Dedupe(r.ledger, func(ctx context.Context, n note) (err error) {
			for _, fn := range fns {
				err = r.p.Producer("ship").Do(ctx, n.id, fn)
			}
			return err
		})
	}

	showRule(t, "it is skipped once all its producers have returned", func(r *rig) {
		ctx, _ := r.orders.Begin(r.Context(), "o-1")
		r.equal(sending(r, succeed, forbidden)(ctx, note{id: "p-1"}), errRan)
		r.equal(r.ledger.Seen("p-1"), false)

		r.equal(sending(r, succeed, succeed)(ctx, note{id: "p-1"}), nil)
		r.equal(sending(r, r.never)(ctx, note{id: "p-1"}), nil)
	})

	showRule(t, "it is not done unless a producer has sent that very id", func(r *rig) {
		ctx, _ := r.orders.Begin(r.Context(), "o-1")
		ignoringFailure := profiler.Dedupe(r.ledger, func(ctx context.Context, n note) error {
			_ = r.p.Producer("ship").Do(ctx, n.id, forbidden)
			return r.p.Producer("ship").Do(ctx, "p-2", succeed)
		})

		r.equal(ignoringFailure(ctx, note{id: "p-1"}), nil)
		r.equal(r.ledger.Seen("p-1") || r.ledger.Seen("p-2"), false)
	})
}
