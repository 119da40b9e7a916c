package compare

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestPauseBetweenRequests(t *testing.T) {
	for _, tt := range []struct {
		state   heartbeat.State
		peers   int
		settled bool
		want    time.Duration
	}{
		{heartbeat.StateSlave, 2, true, 30 * time.Second},
		{heartbeat.StateSlave, 2, false, time.Second},
		{heartbeat.StateMaster, 2, true, 8 * time.Second},
		{heartbeat.StateMaster, 50, true, 20 * time.Second},
		{heartbeat.StateMaster, 100, false, 30 * time.Second},
	} {
		v := election.View{State: tt.state, Peers: make([]election.PeerView, tt.peers)}
		if got := pauseBetweenRequests(v, tt.settled, 10*time.Second); got != tt.want {
			t.Errorf("%+v: the pause is %v", tt, got)
		}
	}
}
