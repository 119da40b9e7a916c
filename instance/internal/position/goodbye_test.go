package position

import (
	"errors"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// goodbye is the last ping of an instance that leaves the line.
const goodbye = "ping slave 65534"

// A slave that has left is not listed, and is no successor, until it pings with a place again.
func TestSlaveThatLeft(t *testing.T) {
	w := newWorld(t, config()).become()
	for _, place := range []int{1, noPlace, 1} {
		w.slave(id(0x60), place)
		listed := len(w.m.View(w.now).Peers) == 1
		canTakeOver := !errors.Is(w.m.CanHandOver(w.now, heartbeat.InstanceID{}), election.ErrNoHeir)
		if want := place != noPlace; listed != want || canTakeOver != want {
			t.Errorf("at place %d it is listed: %v, and can take over: %v", place, listed, canTakeOver)
		}
	}
	if w.slave(java(0x70), noPlace); len(w.m.View(w.now).Peers) != 2 {
		t.Error("a Java instance never says goodbye, so it has to be listed")
	}
}
