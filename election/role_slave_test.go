package election

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// TestOrderK: PROTOCOL.md §5, each part decides before those below it.
func TestOrderK(t *testing.T) {
	one, two := heartbeat.InstanceID{1}, heartbeat.InstanceID{2}
	for i, c := range []struct{ first, later claimOrder }{
		{
			claimOrder{isNamedSuccessor: true, instance: two},
			claimOrder{hasAllAckedPuts: true, position: 1, logLength: 9, instance: one},
		},
		{claimOrder{hasAllAckedPuts: true, instance: two}, claimOrder{position: 1, logLength: 9, instance: one}},
		{claimOrder{instance: two}, claimOrder{unfitness: 1, position: 1, logLength: 9, instance: one}},
		{claimOrder{position: 1, instance: two}, claimOrder{position: 2, logLength: 9, instance: one}},
		{claimOrder{position: 65535, instance: two}, claimOrder{position: 0, logLength: 9, instance: one}},
		{claimOrder{logLength: 9, instance: two}, claimOrder{logLength: 8, instance: one}},
		{claimOrder{instance: one}, claimOrder{instance: two}},
	} {
		if compareClaimOrder(c.first, c.later) >= 0 || compareClaimOrder(c.later, c.first) <= 0 ||
			compareClaimOrder(c.first, c.first) != 0 {
			t.Errorf("%d: %+v does not go before %+v", i, c.first, c.later)
		}
	}
	for i, c := range []struct{ greater, lower masterRank }{
		{masterRank{false, 2, one}, masterRank{false, 1, two}},
		{masterRank{false, 2, two}, masterRank{false, 2, one}},
	} {
		if !c.greater.outranks(c.lower) || c.lower.outranks(c.greater) || c.lower.outranks(c.lower) {
			t.Errorf("%d: %+v does not outrank %+v", i, c.greater, c.lower)
		}
	}
}
