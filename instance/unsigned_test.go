package instance

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestOnlyAStartingInstanceGivesWayToAnUnsignedMasterThatItHasMet(t *testing.T) {
	dir := t.TempDir()
	before := openFormerPeers(dir)
	before.observe(election.Event{Type: election.EventPeerJoined, Name: "a"})
	<-before.disk.Post(func() {})

	for name, tt := range map[string]struct {
		sender      string
		senderState heartbeat.State
		ownState    heartbeat.State
		wantExit    bool
	}{
		"a former master":    {"a", heartbeat.StateMaster, heartbeat.StateListening, true},
		"a stranger":         {"x", heartbeat.StateMaster, heartbeat.StateListening, false},
		"a slave":            {"a", heartbeat.StateSlave, heartbeat.StateListening, false},
		"a running instance": {"a", heartbeat.StateMaster, heartbeat.StateSlave, false},
	} {
		p := openFormerPeers(dir)
		p.observe(election.Event{Type: election.EventState, State: tt.ownState})

		err := p.checkUnsigned(&heartbeat.Packet{Name: tt.sender, State: tt.senderState})
		if (err != nil) != tt.wantExit {
			t.Errorf("%s: error = %v, want one = %v", name, err, tt.wantExit)
		}
	}
}
