package control

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
)

// A master without a command gives way with a cause that neither blames a command nor counts as flapping.
func TestMasterWithoutCommandResigns(t *testing.T) {
	handover, successors := reasonToGiveWay(&diagnose.Facts{
		Settings: &config.Settings{Election: config.Election{Delay: time.Second, Retries: 5}},
		View:     election.View{Peers: []election.PeerView{{Name: "a", Service: heartbeat.ServiceCommand}}},
	})
	if handover.Cause != election.CauseResignation || len(successors) != 1 {
		t.Errorf("the hand-over is %+v, to one of %v", handover, successors)
	}
}
