package events

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// A master that others told of first is called by its name once it is heard.
func TestMasterNamedLate(t *testing.T) {
	f := NewFeed("b", time.Now())
	events := f.Subscribe(t.Context())
	<-events // the present state
	id := heartbeat.InstanceID{7}
	f.Observe(election.Event{Type: election.EventMaster, Peer: id, Epoch: 2})
	f.Observe(election.Event{Type: election.EventPeerJoined, Peer: heartbeat.InstanceID{8}, Name: "a"})
	f.Observe(election.Event{Type: election.EventPeerJoined, Peer: id, Name: "c"})
	for i, want := range []struct{ kind, peer, master string }{
		{admin.EventMaster, "", id.String()},
		{admin.EventPeerJoined, "a", id.String()},
		{admin.EventPeerJoined, "c", "c"},
		{admin.EventMaster, "", "c"},
	} {
		if e := <-events; e.Type != want.kind || e.Peer != want.peer || e.Master != want.master || e.Epoch != 2 {
			t.Errorf("event %d: got %+v, want %+v", i, e, want)
		}
	}
}

// A master that could not take over all of the cache says so for its whole
// term: else "0 in flight" would read as "nothing was begun".
func TestLossLastsAsLongAsTheTerm(t *testing.T) {
	f := NewFeed("a", time.Now())
	state := func(s heartbeat.State) election.Event { return election.Event{Type: election.EventState, State: s} }
	for i, step := range []struct {
		e    election.Event
		lost bool
	}{
		{state(heartbeat.StateOpening), false},
		{state(heartbeat.StateMaster), false},
		{election.Event{Type: election.EventLogLost}, true},
		{election.Event{Type: election.EventOpened}, true},
		{state(heartbeat.StateDraining), true},
		{state(heartbeat.StateSlave), false},
		{state(heartbeat.StateMaster), false},
		{election.Event{Type: election.EventMaybeLost}, true},
		{state(heartbeat.StateSlave), false},
	} {
		f.Observe(step.e)
		if got := strings.Contains(f.Loss(), "lost with the last master"); got != step.lost {
			t.Errorf("step %d: %q, want a loss: %v", i, f.Loss(), step.lost)
		}
	}
}
