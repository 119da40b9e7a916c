package dbwitness

import (
	"net/netip"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/dbvote"
	"github.com/interlok-ha/interlok-ha/internal/witness/backoff"
	"github.com/interlok-ha/interlok-ha/witness"
)

func TestWitnessDemand(t *testing.T) {
	var s config.Settings
	s.Election.Delay = 200 * time.Millisecond
	s.Election.Retries = 15
	s.Election.Votes = 1

	var d demand
	for _, step := range []struct {
		what    string
		silence time.Duration
		reloads uint64
		want    backoff.Demand
	}{
		{"the peer votes", 0, 0, backoff.Demand{}},
		{"a few heartbeats are lost", time.Second, 0, backoff.Demand{}},
		{"half the lease has passed", 1500 * time.Millisecond, 0, backoff.Demand{Needed: true, Prompts: 1}},
		{"the peer stays away", time.Minute, 0, backoff.Demand{Needed: true, Prompts: 1}},
		{"the peer returns", 0, 0, backoff.Demand{Prompts: 1}},
		{"an operator reloads", 0, 1, backoff.Demand{Prompts: 2}},
	} {
		v := election.View{Votes: 2, Needed: 2, Peers: []election.PeerView{
			{Addr: netip.MustParseAddrPort("192.0.2.2:2710"), Confirmed: true, Votes: 1, Age: step.silence},
			{Name: dbvote.Name, Confirmed: true, Votes: 1},
		}}
		if got := d.update(&s, v, step.reloads); got != step.want {
			t.Errorf("%s: got %+v, want %+v", step.what, got, step.want)
		}
	}
}

func TestWriteStreak(t *testing.T) {
	for name, c := range map[string]struct {
		keeps         bool
		every, period time.Duration
		want          float64
	}{
		"a cut link":      {true, 200 * time.Millisecond, time.Minute, 5},
		"a takeover":      {true, 200 * time.Millisecond, 10 * time.Second, 0},
		"a quiet master":  {true, 30 * time.Second, time.Hour, 0},
		"an SQL database": {false, 200 * time.Millisecond, time.Minute, 0},
	} {
		w := writeStreak{lease: 3 * time.Second}
		now := time.Now()
		for range c.period/c.every + 1 {
			now = now.Add(c.every)
			st := witness.State{Value: now.String(), Keeps: c.keeps}
			w.note(now, st)
			w.note(now, st) // A read is not a write.
		}

		if got, later := w.rate(now), w.rate(now.Add(4*time.Second)); got != c.want || later != 0 {
			t.Errorf("%s: the rate is %v, and %v after the last write; want %v and 0", name, got, later, c.want)
		}
	}
}
