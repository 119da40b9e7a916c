package inspect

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

func TestShortenedListRulesOutNoSignal(t *testing.T) {
	if awaitsOthers([]string{"a", "b", "c", "d", "others"}, "e") || !awaitsOthers([]string{"a"}, "e") {
		t.Error("only a complete list shows that a signal is not awaited")
	}
}
