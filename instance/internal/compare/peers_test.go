package compare

import (
	"context"
	"iter"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestPauseBetweenRequests(t *testing.T) {
	for _, tt := range []struct {
		state   heartbeat.State
		peers   int
		settled bool
		want    time.Duration
	}{
		{heartbeat.StateSlave, 2, true, 30 * time.Second},
		{heartbeat.StateSlave, 2, false, time.Second},
		{heartbeat.StateMaster, 2, true, 8 * time.Second},
		{heartbeat.StateMaster, 50, true, 20 * time.Second},
		{heartbeat.StateMaster, 100, false, 30 * time.Second},
	} {
		v := election.View{State: tt.state, Peers: make([]election.PeerView, tt.peers)}
		if got := pauseBetweenRequests(v, tt.settled, 10*time.Second); got != tt.want {
			t.Errorf("%+v: the pause is %v", tt, got)
		}
	}
}

// slave counts the requests that a slave sends to its master.
type slave struct {
	// epoch is the epoch of the master's term.
	epoch    atomic.Uint64
	requests atomic.Int64
	// heartbeats is how many heartbeats have arrived. Only Run uses it.
	heartbeats uint64
}

var masterID = heartbeat.InstanceID{1}

// startSlave requests the reports until the test ends. It returns when the start lies two minutes back.
func startSlave(t *testing.T) *slave {
	s := new(slave)
	peers := NewPeers(Config{
		View:     s.view,
		Ask:      s.ask,
		Own:      func() peerinfo.Report { return peerinfo.Report{} },
		Received: func(peerinfo.Report) {},
	})

	go func() { _ = peers.Run(t.Context()) }() // Run never fails.
	time.Sleep(2 * time.Minute)
	return s
}

// view changes everything that a further heartbeat of a working master changes.
func (s *slave) view() (election.View, error) {
	s.heartbeats++
	epoch := s.epoch.Load()
	age := time.Duration(s.heartbeats%200) * time.Millisecond

	master := election.PeerView{
		ID:    masterID,
		State: heartbeat.StateMaster,
		Epoch: epoch,
		Log:   heartbeat.LogPos{Epoch: epoch, N: s.heartbeats},
		Age:   age,
	}
	return election.View{
		State:     heartbeat.StateSlave,
		Follow:    heartbeat.Sighting{Instance: masterID, Epoch: epoch, Seq: s.heartbeats},
		FollowAge: age,
		Peers:     []election.PeerView{master},
	}, nil
}

func (s *slave) ask(context.Context) iter.Seq[peerinfo.Answer] {
	s.requests.Add(1)
	answer := peerinfo.Answer{History: admin.History{ID: masterID.String()}, Report: new(peerinfo.Report)}
	return slices.Values([]peerinfo.Answer{answer})
}

// requestsWithin lets some time pass, and returns how many requests were sent in it.
func (s *slave) requestsWithin(d time.Duration) int64 {
	synctest.Wait()
	before := s.requests.Load()

	time.Sleep(d)
	synctest.Wait()
	return s.requests.Load() - before
}

func TestHeartbeatsCauseNoRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if got := startSlave(t).requestsWithin(10 * time.Minute); got != 20 {
			t.Errorf("a slave has sent %d requests in ten minutes, want one every 30 s", got)
		}
	})
}

func TestNewTermOfTheSameMasterCausesARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSlave(t)
		if got := s.requestsWithin(15 * time.Second); got != 0 {
			t.Fatalf("a slave has sent %d requests in the first half of its pause, want none", got)
		}

		s.epoch.Add(1)
		if got := s.requestsWithin(time.Second); got != 1 {
			t.Errorf("a slave has sent %d requests in the first second of a new term, want 1", got)
		}
	})
}
