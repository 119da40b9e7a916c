package instance

import (
	"context"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/events"
	"github.com/interlok-ha/interlok-ha/instance/internal/history"
	"github.com/interlok-ha/interlok-ha/instance/internal/protocol"
	"github.com/interlok-ha/interlok-ha/instance/internal/work"
)

// failover.on.conflict=exit ends the run when another master outranks this
// one, and for no other reason.
func TestOnConflictExit(t *testing.T) {
	for _, tt := range []struct {
		set  config.OnConflict
		e    election.Event
		want bool
	}{
		{config.ConflictExit, election.Event{Type: election.EventLost, Peer: heartbeat.InstanceID{2}}, true},
		{config.ConflictExit, election.Event{Type: election.EventLost}, false},
		{config.ConflictDemote, election.Event{Type: election.EventLost, Peer: heartbeat.InstanceID{2}}, false},
	} {
		ctx, quit := context.WithCancelCause(t.Context())
		n := &Node{settings: &config.Settings{Name: "a", Election: config.Election{OnConflict: tt.set}}, quit: quit}
		n.feed, n.history = events.NewFeed("a", time.Now()), history.Open(history.Config{Dir: t.TempDir()})
		n.notifier = work.NewNotifier(work.NotifierConfig{})
		n.protocol = protocol.New(protocol.Config{Settings: n.settings})
		n.observeElection(tt.e)
		if got := context.Cause(ctx) == ErrOutranked; got != tt.want {
			t.Errorf("%s, %+v: ends the run: %v, want %v", tt.set, tt.e, got, tt.want)
		}
		quit(nil)
	}
}
