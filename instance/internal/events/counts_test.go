package events

import (
	"fmt"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// What is counted, event by event.
func TestCounts(t *testing.T) {
	c := newCounter()
	x, y := heartbeat.InstanceID{1}, heartbeat.InstanceID{2}
	for _, e := range []election.Event{
		{Type: election.EventMaster, Peer: x, Epoch: 3}, // was there before
		{Type: election.EventMaster, Peer: x, Epoch: 3}, // a new address
		{Type: election.EventMaster},
		{Type: election.EventMaster, Peer: x, Epoch: 3}, // heard again
		{Type: election.EventMaster, Peer: y, Epoch: 4}, // one
		{Type: election.EventMaster, Peer: y, Epoch: 5}, // two
		{Type: election.EventState, State: heartbeat.StateClaiming, Cause: election.CauseObituary},
		{Type: election.EventOpened, Epoch: 6},
		{Type: election.EventStopWork, Cause: election.CauseSwitchover},
		{Type: election.EventLost, Cause: election.CauseLease}, // of the same term
		{Type: election.EventMaster, Peer: y, Epoch: 7},        // three
		{Type: election.EventOpened, Epoch: 8},
		{Type: election.EventLost},
		{Type: election.EventMaster, Peer: y, Epoch: 7}, // it never left: four
	} {
		c.add(e)
	}
	for what, tt := range map[string]struct {
		got  any
		want string
	}{
		"promoted": {c.Promoted, "map[another:4 obituary:1 other:1]"},
		"demoted":  {c.Demoted, "map[other:1 switchover:1]"},
		"events":   {c.Events, "map[demoted:2 master:8 promoted:2 state:1 stop-work:1]"},
	} {
		if got := fmt.Sprint(tt.got); got != tt.want {
			t.Errorf("%s: %s, want %s", what, got, tt.want)
		}
	}
}

// Who finds nobody at its start took nothing over from one that fell silent.
func TestCountsStart(t *testing.T) {
	silent := election.Event{Type: election.EventState, State: heartbeat.StateClaiming, Cause: election.CauseSilence}
	promoting := election.Event{Type: election.EventPromoting, Cause: election.CauseSilence}
	for _, why := range []election.Event{silent, promoting} {
		c := newCounter()
		for _, e := range []election.Event{
			why, {Type: election.EventOpened, Epoch: 1},
			{Type: election.EventMaster, Peer: heartbeat.InstanceID{1}, Epoch: 2},
			why, {Type: election.EventOpened, Epoch: 3},
		} {
			c.add(e)
		}
		if got, want := fmt.Sprint(c.Promoted), "map[another:1 silence:1 start:1]"; got != want {
			t.Errorf("%v: %s, want %s", why.Type, got, want)
		}
	}
}
