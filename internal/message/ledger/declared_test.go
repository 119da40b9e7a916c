package ledger_test

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestDeclaredFailureLeavesARecordOnlyAfterWork(t *testing.T) {
	begin := ledger.Call{Op: ledger.OpBegin, Mode: ledger.Repeats, Workflow: "orders", Message: "o-17"}
	begin.Fingerprint = "ab"

	declared := ledger.Call{Op: ledger.OpEnd, Mode: ledger.Failed, Error: codec.Word(record.DeclaredFailure, "")}
	badRequest := ledger.Call{Op: ledger.OpEnd, Mode: ledger.Failed, Error: "status 400 Bad Request"}
	effect := ledger.Call{Op: ledger.OpEffect, Effect: "charge"}
	withdrawn := ledger.Call{Op: ledger.OpEffectEnd, Effect: "charge", Mode: ledger.Withdrawn}
	step := ledger.Call{Op: ledger.OpStep, Step: "lookup", Run: "1"}
	failedStep := ledger.Call{Op: ledger.OpStepEnd, Step: "lookup", Run: "1", Mode: ledger.Failed}

	for name, c := range map[string]struct {
		calls       []ledger.Call
		wantRecords int
	}{
		"no work":                    {[]ledger.Call{begin, declared}, 0},
		"no work in two tries":       {[]ledger.Call{begin, declared, begin, declared}, 0},
		"stored without any work":    {[]ledger.Call{begin, effect, withdrawn, declared}, 0},
		"an effect":                  {[]ledger.Call{begin, effect, declared}, 1},
		"a step that has failed":     {[]ledger.Call{begin, step, failedStep, declared}, 1},
		"an inner delivery":          {[]ledger.Call{begin, {Op: ledger.OpInner}, declared}, 1},
		"a failure by the status":    {[]ledger.Call{begin, badRequest}, 1},
		"an earlier try is recorded": {[]ledger.Call{begin, badRequest, begin, declared}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			var cluster memory.Cluster
			s := ledger.New(cluster.Promote(false)).NewSession()
			for _, call := range c.calls {
				if _, err := s.Call(call); err != nil {
					t.Fatal(err)
				}
			}

			s.Close()
			if got := len(cluster.Records()); got != c.wantRecords {
				t.Errorf("the store has %d records, want %d", got, c.wantRecords)
			}
		})
	}
}
