package steps

import (
	"context"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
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

func TestOnlyAnEarlierLibraryIsLoggedAsNotRehearsed(t *testing.T) {
	begin := ledger.Call{Op: ledger.OpBegin, Workflow: "orders", Message: "o-17"}
	end := ledger.Call{Op: ledger.OpEnd, Mode: ledger.Completed}
	for isEarlier, calls := range map[bool][]ledger.Call{
		true:  {begin, end},
		false: {begin, {Op: ledger.OpResults}, end},
	} {
		var logged string
		p, _ := profiler.New(profiler.Config{})
		session := New(Config{
			Profiler:     p,
			Ledger:       ledger.New(new(memory.Cluster).Promote(false)),
			NotRehearsed: func(workflow, why string) { logged = workflow + ": " + why },
		}).OpenSession(1)

		for _, c := range calls {
			if _, err := session.Apply(&c); err != nil {
				t.Fatal(err)
			}
		}
		if strings.HasPrefix(logged, "orders: the program has interlok-ha before 0.13.0") != isEarlier {
			t.Errorf("with an earlier library = %t, the log has %q", isEarlier, logged)
		}
	}
}
