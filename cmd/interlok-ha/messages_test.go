package main

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
)

func TestRunThatCompensatesIsNotCalledCancelled(t *testing.T) {
	for _, inFlight := range []bool{false, true} {
		if got := cancelOutcome(admin.Message{Run: true, InFlight: inFlight}); (got == "is cancelled") == inFlight {
			t.Errorf("in flight %v: %q", inFlight, got)
		}
	}
}
