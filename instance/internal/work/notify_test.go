package work

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// TestNotices: each role is told once, a master's new token too, and of those that
// nobody took the last.
func TestNotices(t *testing.T) {
	to := NewNotifier(NotifierConfig{Token: token})
	state := func(s heartbeat.State, epoch uint64) election.Event {
		return election.Event{Type: election.EventState, State: s, Epoch: epoch}
	}
	slave, master := notice{role: "slave"}, func(epoch uint64) notice { return notice{"master", token(epoch)} }
	var got []notice
	for i, e := range []election.Event{
		state(heartbeat.StateListening, 0), state(heartbeat.StateSlave, 0), // told
		state(heartbeat.StateClaiming, 3), state(heartbeat.StateSlave, 0), state(heartbeat.StateClaiming, 4),
		state(heartbeat.StateOpening, 4), state(heartbeat.StateMaster, 4), // told
		{Type: election.EventPeerJoined, Epoch: 9}, {Type: election.EventEpoch, Epoch: 5}, // told
		state(heartbeat.StateDraining, 5), state(heartbeat.StateSlave, 0), state(heartbeat.StateMaster, 6),
		state(heartbeat.StateStopping, 0), state(heartbeat.StateFault, 0), // told
	} {
		to.Observe(e)
		if i < 9 || i == 13 {
			select {
			case now := <-to.next:
				got = append(got, now)
			default:
			}
		}
	}
	if want := []notice{slave, master(4), master(5), {role: "fault"}}; !slices.Equal(got, want) {
		t.Errorf("told %q, want %q", got, want)
	}
}
