package ledger_test

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestDeclaredFailureLeavesARecordOnlyAfterWork(t *testing.T) {
	begin := &call.Begin{Source: record.Repeats, Workflow: "orders", Message: "o-17"}
	begin.Fingerprint = "ab"

	declared := &call.End{Outcome: call.Failed, Reason: record.DeclaredFailure}
	badRequest := &call.End{Outcome: call.Failed, Error: "status 400 Bad Request"}
	effect := &call.Effect{Name: "charge"}
	withdrawn := &call.EffectEnd{Name: "charge", Outcome: call.Withdrawn}
	step := &call.Step{Name: "lookup", Run: "1"}
	failedStep := &call.StepEnd{Run: "1", Outcome: call.Failed}

	for name, c := range map[string]struct {
		calls       []call.Call
		wantRecords int
	}{
		"no work":                    {[]call.Call{begin, declared}, 0},
		"no work in two tries":       {[]call.Call{begin, declared, begin, declared}, 0},
		"stored without any work":    {[]call.Call{begin, effect, withdrawn, declared}, 0},
		"an effect":                  {[]call.Call{begin, effect, declared}, 1},
		"a step that has failed":     {[]call.Call{begin, step, failedStep, declared}, 1},
		"an inner delivery":          {[]call.Call{begin, &call.Inner{}, declared}, 1},
		"a failure by the status":    {[]call.Call{begin, badRequest}, 1},
		"an earlier try is recorded": {[]call.Call{begin, badRequest, begin, declared}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			var cluster memory.Cluster
			s := ledger.New(cluster.Promote(false)).NewSession()
			for _, sent := range c.calls {
				if _, err := s.Call(sent); err != nil {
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
