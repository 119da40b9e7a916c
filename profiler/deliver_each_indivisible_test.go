package profiler_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestEachWaitsExactlyAMinuteForAnIndivisibleEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := masterOf(new(memory.Cluster), false)
		noItems := func(func(int, error) bool) {}

		var waited time.Duration
		err := p.Workflow("files").Deliver(t.Context(), "f", func(ctx context.Context) error {
			_, err := profiler.Effect(ctx, "write", "", func(context.Context, string) (delivery.Indivisible, error) {
				// With the handler's context, Each counts as parallel to the effect, and waits for it.
				began := time.Now()
				err := profiler.Each(ctx, "rows", noItems, 1, func(context.Context, string, int) error { return nil })
				waited = time.Since(began)
				return delivery.Indivisible{}, err
			})
			return err
		})

		if waited != time.Minute || !strings.Contains(fmt.Sprint(err), "use a plain loop") {
			t.Errorf("Each ends after %v with %v, want its refusal after a minute", waited, err)
		}
		time.Sleep(time.Hour)
	})
}
