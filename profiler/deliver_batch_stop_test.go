package profiler_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
)

func TestHowLongARefusedInnerDeliveryWaits(t *testing.T) {
	const s = time.Second
	group := context.WithCancel
	own := func(ctx context.Context) (context.Context, context.CancelFunc) { return ctx, func() {} }
	detached := func(ctx context.Context) (context.Context, context.CancelFunc) {
		return own(context.WithoutCancel(ctx))
	}
	brief := func(ctx context.Context) (context.Context, context.CancelFunc) { return context.WithTimeout(ctx, s) }
	detachedGroup := func(ctx context.Context) (context.Context, context.CancelFunc) {
		return group(context.WithoutCancel(ctx))
	}

	for name, tt := range map[string]struct {
		derive       func(context.Context) (context.Context, context.CancelFunc)
		refuse       func(*ledger.Ledger)
		depth        int
		effect, want time.Duration
	}{
		"for the effect, and not its handler": {group, beginStop, 1, 2 * s, 2 * s},
		"for an effect at any depth":          {group, beginStop, 2, 2 * s, 2 * s},
		"not for the outer message's effect":  {group, beginStop, 0, 2 * s, 0},
		"for half of the stop in all":         {group, beginStop, 1, 8 * s, 9 * s / 2},
		"for half of its timeout":             {brief, beginStop, 1, 2 * s, s / 2},
		"not under the handler's own context": {own, beginStop, 1, 2 * s, 0},
		"not if nobody can cancel":            {detached, beginStop, 1, 2 * s, 0},
		"not without a planned stop":          {detachedGroup, (*ledger.Ledger).End, 1, 2 * s, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, l := masterOf(new(memory.Cluster), false)
			rows := p.Workflow("rows")

			other := func(ctx context.Context) error {
				defer time.Sleep(s)
				return effect(ctx, "post", "", func(context.Context) error { time.Sleep(tt.effect); return nil })
			}
			for _, id := range []string{"row", "page"}[:tt.depth] {
				inner := other
				other = func(ctx context.Context) error { return rows.Deliver(ctx, id, inner) }
			}

			_ = p.Workflow("files").Deliver(t.Context(), "day.csv", func(ctx context.Context) error {
				ctx, cancel := tt.derive(ctx)
				defer cancel()
				ended := make(chan error)
				go func() { ended <- other(ctx) }()
				synctest.Wait()

				tt.refuse(l)
				began := time.Now()
				for range 3 {
					wantText(t, rows.Deliver(ctx, "refused", succeed), "is not done")
					if got := time.Since(began); got != tt.want {
						t.Errorf("%s: the refusal has returned after %v, want %v", name, got, tt.want)
					}
				}
				return <-ended
			})
		})
	}
}
