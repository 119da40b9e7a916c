package instance

import (
	"os"
	"path/filepath"
	"slices"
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

// Releases have stored such a file, so it has to stay readable.
func TestStoredPeersAreRead(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "peers"), []byte("a\nshop-2\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	if got, want := openFormerPeers(dir).atStart, []string{"a", "shop-2"}; !slices.Equal(got, want) {
		t.Errorf("the former peers are %q, want %q", got, want)
	}
}
