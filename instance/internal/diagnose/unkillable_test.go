package diagnose

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func withUnkillableService(f *Facts) {
	asMaster(f)
	f.View.State = heartbeat.StateDraining
	f.Unkillable = true
}

func TestStatementsOnAnUnkillableService(t *testing.T) {
	hasEnded := func(f *Facts) { f.Unkillable = false }
	checkStatements(t, []statement{
		{"cannot be killed", when{withUnkillableService}, unless{hasEnded}},
		{"a hanging mount", when{withUnkillableService, byPositions}, unless{hasEnded}},
	})
}
