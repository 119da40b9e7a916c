package ledger_test

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
)

// beginRequest returns the call that begins the request o-17 with this fingerprint.
func beginRequest(fingerprint string) ledger.Call {
	begin := ledger.Call{Op: ledger.OpBegin, Mode: ledger.Repeats, Workflow: "orders", Message: "o-17"}
	begin.Fingerprint = fingerprint
	return begin
}

func TestBegunWorkBindsARequestToItsContent(t *testing.T) {
	fail := ledger.Call{Op: ledger.OpEnd, Mode: ledger.Failed}
	inner := ledger.Call{Op: ledger.OpInner}

	for name, c := range map[string]struct {
		calls []ledger.Call
		want  ledger.AnswerState
	}{
		"no work":           {[]ledger.Call{fail}, ""},
		"an effect":         {[]ledger.Call{{Op: ledger.OpEffect, Effect: "ship"}, fail}, ledger.Differs},
		"an inner delivery": {[]ledger.Call{inner, fail}, ledger.Differs},
		"a crash in the inner delivery's effect": {[]ledger.Call{
			inner,
			{Op: ledger.OpBegin, Delivery: 1, Workflow: "parcels", Message: "o-17/0"},
			{Op: ledger.OpEffect, Delivery: 1, Effect: "ship"},
		}, ledger.Differs},
	} {
		t.Run(name, func(t *testing.T) {
			var cluster memory.Cluster
			s := ledger.New(cluster.Promote(false)).NewSession()
			defer s.Close()
			for _, call := range append([]ledger.Call{beginRequest("ab")}, c.calls...) {
				if _, err := s.Call(call); err != nil {
					t.Fatal(err)
				}
			}

			next := ledger.New(cluster.Promote(false)).NewSession()
			defer next.Close()
			if got, err := next.Call(beginRequest("ba")); err != nil || got.State != c.want {
				t.Errorf("another request gets the state %q and %v, want %q", got.State, err, c.want)
			}
		})
	}
}
