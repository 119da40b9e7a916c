package profiler_test

import (
	"context"
	"errors"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestStoredErrorMatchesAfterItIsStoredAgain(t *testing.T) {
	showRule(t, "an order stores the error of a payment that has failed earlier", func(r *rig) {
		declined := errors.New("declined")
		pay := func(ctx context.Context) error {
			decline := func(context.Context) error { return profiler.Permanent(declined) }
			return r.p.Workflow("payments").Deliver(ctx, "p-1", decline)
		}
		r.equal(errors.Is(pay(r.Context()), declined), true)

		for try := range 2 {
			if err := r.deliver(pay); !errors.Is(err, declined) {
				r.Errorf("the try %d returns %v, which does not match the payment's error", try, err)
			}
		}
	})
}
