package work

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// A master that has lost its lease is fenced as long as its work has not ended.
func TestStoppingMasterIsFenced(t *testing.T) {
	for state, want := range map[heartbeat.State]bool{
		heartbeat.StateMaster: true, heartbeat.StateDraining: true, heartbeat.StateStopping: true,
		heartbeat.StateSlave: false, heartbeat.StateFault: false,
	} {
		if got := mayWork(state); got != want {
			t.Errorf("%v: %v, want %v", state, got, want)
		}
	}
}
