package addresses

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

func TestOnlyAWorkingMasterHasToAnswer(t *testing.T) {
	id := heartbeat.InstanceID{3}
	for name, tt := range map[string]struct {
		master election.PeerView
		want   string
	}{
		"it works":            {election.PeerView{State: heartbeat.StateMaster}, "b"},
		"it is silent":        {election.PeerView{State: heartbeat.StateMaster, Age: time.Second}, ""},
		"it hands over":       {election.PeerView{State: heartbeat.StateDraining}, ""},
		"it waits for fences": {election.PeerView{State: heartbeat.StateMaster, Why: announce.ReasonStarting}, ""},
		"it has no carrier":   {election.PeerView{State: heartbeat.StateMaster, Why: announce.ReasonAddress}, ""},
	} {
		tt.master.ID, tt.master.Name = id, "b"
		v := election.View{Peers: []election.PeerView{tt.master}}
		v.Follow.Instance = id
		if got, _ := answeringMaster(v, time.Second); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
