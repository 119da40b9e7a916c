package control

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// TestFailbackWaits: only the preferred machine gets the role back, not the one that is next
// in line while that is off, and nobody gets it during maintenance.
func TestFailbackWaits(t *testing.T) {
	s := &config.Settings{Failback: time.Hour, Election: config.Election{Delay: time.Second, Retries: 5}}
	c := New(Config{Settings: s})
	first := election.PeerView{
		ID:        heartbeat.InstanceID{1},
		Name:      "a",
		Set:       1,
		Position:  1,
		Eligible:  true,
		Confirmed: true,
	}
	other, hindered, silent := first, first, first
	other.Set, hindered.Why, silent.Age = 3, heartbeat.ReasonDisk, time.Minute
	for name, tt := range map[string]struct {
		peer        election.PeerView
		maintenance time.Duration
		want        bool
	}{
		"ready":              {first, 0, true},
		"the next in line":   {other, 0, false},
		"with a full disk":   {hindered, 0, false},
		"silent":             {silent, 0, false},
		"during maintenance": {first, time.Minute, false},
	} {
		since := c.failBack(
			election.View{
				State:       heartbeat.StateMaster,
				Maintenance: tt.maintenance,
				Peers:       []election.PeerView{tt.peer},
			},
			time.Time{},
		)
		if got := !since.IsZero(); got != tt.want {
			t.Errorf("%s: the hand-over is planned: %v", name, got)
		}
	}
}
