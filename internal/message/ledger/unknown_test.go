package ledger

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestWithdrawnEffectStaysWithoutOutcome(t *testing.T) {
	journal := record.Journal{Effects: []record.Effect{{Name: "ship", Tries: 1}}}
	r := reserve(record.Record{Journal: journal}, &call.Begin{}, 1)
	r.beginEffect(&call.Effect{Name: "ship"})
	r.endEffect(&call.EffectEnd{Name: "ship", Outcome: call.Withdrawn})
	if r.flagUnknown(&call.End{Outcome: call.Completed}); len(r.Unknown()) != 1 {
		t.Errorf("the effects are %+v", r.Effects)
	}
}
