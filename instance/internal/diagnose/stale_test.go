package diagnose

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// The election learns only with the next heartbeat that the command runs. Until then the instance lacks nothing.
func TestCommandThatHasJustStartedIsNotLacking(t *testing.T) {
	f := Facts{Settings: &config.Settings{}}
	f.View = election.View{State: heartbeat.StateMaster, Why: announce.ReasonCommand}
	if got := f.OwnReason(f.Why()); got == NoService {
		t.Errorf("an instance without peers says: %s", got)
	}
}
