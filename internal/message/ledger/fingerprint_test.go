package ledger_test

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// beginRequest returns the call that begins the request o-17 with this fingerprint.
func beginRequest(fingerprint string) call.Call {
	begin := &call.Begin{Source: record.Repeats, Workflow: "orders", Message: "o-17"}
	begin.Fingerprint = fingerprint
	return begin
}

func TestBegunWorkBindsARequestToItsContent(t *testing.T) {
	fail := &call.End{Outcome: call.Failed}
	inner := &call.Inner{}

	for name, c := range map[string]struct {
		calls []call.Call
		want  ledger.AnswerState
	}{
		"no work":           {[]call.Call{fail}, ""},
		"an effect":         {[]call.Call{&call.Effect{Name: "ship"}, fail}, ledger.Differs},
		"an inner delivery": {[]call.Call{inner, fail}, ledger.Differs},
		"a crash in the inner delivery's effect": {[]call.Call{
			inner,
			&call.Begin{Delivery: 1, Workflow: "parcels", Message: "o-17/0"},
			&call.Effect{Delivery: 1, Name: "ship"},
		}, ledger.Differs},
	} {
		t.Run(name, func(t *testing.T) {
			var cluster memory.Cluster
			s := ledger.New(cluster.Promote(false)).NewSession()
			defer s.Close()
			for _, sent := range append([]call.Call{beginRequest("ab")}, c.calls...) {
				if _, err := s.Call(sent); err != nil {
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
