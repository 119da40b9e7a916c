package ledger

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestWithdrawnEffectStaysWithoutOutcome(t *testing.T) {
	r := reserve(record.Record{Journal: record.Journal{Effects: []record.Effect{{Name: "ship", Tries: 1}}}}, &Call{}, 1)
	r.beginEffect(&Call{Effect: "ship"})
	r.endEffect(&Call{Effect: "ship", Mode: Withdrawn})
	if r.flagUnknown(&Call{Mode: Completed}); len(r.Unknown()) != 1 {
		t.Errorf("the effects are %+v", r.Effects)
	}
}
