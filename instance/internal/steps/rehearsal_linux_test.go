package steps

import (
	"context"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestProgramRehearsesIfItsInstanceAsks(t *testing.T) {
	serve(t).ledger.Rehearse()

	var receipts []int
	charges := 0
	err := connect(t).Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) error {
		receipt, err := profiler.Effect(ctx, "charge", "", func(context.Context, string) (int, error) {
			charges++
			return charges, nil
		})
		receipts = append(receipts, receipt)
		return err
	})
	if err != nil || len(receipts) != 2 || receipts[1] != 1 {
		t.Errorf("the runs got the receipts %v with the error %v, want [1 1]", receipts, err)
	}
}
