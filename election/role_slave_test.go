package election

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// TestOrderK: PROTOCOL.md §5, each part decides before those below it.
func TestOrderK(t *testing.T) {
	one, two := heartbeat.InstanceID{1}, heartbeat.InstanceID{2}
	for i, c := range []struct{ first, later claimOrder }{
		{claimOrder{successor: true, instance: two}, claimOrder{sure: true, position: 1, n: 9, instance: one}},
		{claimOrder{sure: true, instance: two}, claimOrder{position: 1, n: 9, instance: one}},
		{claimOrder{instance: two}, claimOrder{burden: 1, position: 1, n: 9, instance: one}},
		{claimOrder{position: 1, instance: two}, claimOrder{position: 2, n: 9, instance: one}},
		{claimOrder{position: 65535, instance: two}, claimOrder{position: 0, n: 9, instance: one}},
		{claimOrder{n: 9, instance: two}, claimOrder{n: 8, instance: one}},
		{claimOrder{instance: one}, claimOrder{instance: two}},
	} {
		if compareKey(c.first, c.later) >= 0 || compareKey(c.later, c.first) <= 0 || compareKey(c.first, c.first) != 0 {
			t.Errorf("%d: %+v does not go before %+v", i, c.first, c.later)
		}
	}
	for i, c := range []struct{ greater, lower rank }{
		{rank{false, 2, one}, rank{false, 1, two}},
		{rank{false, 2, two}, rank{false, 2, one}},
	} {
		if !c.greater.outranks(c.lower) || c.lower.outranks(c.greater) || c.lower.outranks(c.lower) {
			t.Errorf("%d: %+v does not outrank %+v", i, c.greater, c.lower)
		}
	}
}
