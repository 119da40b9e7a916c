package diagnose

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestOnlyAWorkingMasterHasToAnswer(t *testing.T) {
	for name, tt := range map[string]struct {
		master election.PeerView
		want   string
	}{
		"it works":            {election.PeerView{State: heartbeat.StateMaster}, "b"},
		"it is silent":        {election.PeerView{State: heartbeat.StateMaster, Age: time.Second}, ""},
		"it hands over":       {election.PeerView{State: heartbeat.StateDraining}, ""},
		"it waits for fences": {election.PeerView{State: heartbeat.StateMaster, Why: heartbeat.ReasonStarting}, ""},
		"it has no carrier":   {election.PeerView{State: heartbeat.StateMaster, Why: heartbeat.ReasonAddress}, ""},
	} {
		tt.master.ID, tt.master.Name = idC, "b"
		v := election.View{Peers: []election.PeerView{tt.master}}
		v.Follow.Instance = idC
		if got, _ := MasterWithAddresses(v, time.Second); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
