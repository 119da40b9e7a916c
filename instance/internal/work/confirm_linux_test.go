package work

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestConfirmOnASlave(t *testing.T) {
	master := election.PeerView{ID: heartbeat.InstanceID{1}, Name: "a"}
	v := election.View{State: heartbeat.StateSlave, Peers: []election.PeerView{master}}
	v.Follow.Instance = master.ID
	f := NewFence(FenceConfig{View: func() (election.View, error) { return v, nil }})
	for name, want := range map[string]string{"a": "a is still master", "b": "only the master waits"} {
		if err := f.Confirm(name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("confirmation of %s: %v, want %q", name, err, want)
		}
	}
}

// TestConfirm has a fence command that succeeds for b only.
func TestConfirm(t *testing.T) {
	s := &config.Settings{Name: "m", Fence: []string{"/bin/sh", "-c", `[ "$0" = b ]`}}
	s.Election = config.Election{Delay: time.Second, Retries: 5, Quorum: 2}
	a := election.PeerView{ID: heartbeat.InstanceID{1}, Name: "a", State: heartbeat.StateStopping}
	var silent atomic.Bool
	recorded, opened := make(chan string, 8), make(chan uint64, 1)
	f := NewFence(FenceConfig{
		Settings: s,
		View: func() (election.View, error) {
			if silent.Load() {
				return election.View{State: heartbeat.StateMaster}, nil
			}
			return election.View{State: heartbeat.StateMaster, Peers: []election.PeerView{a}}, nil
		},
		Epoch: func() uint64 { return 3 },
		Unfenced: func(context.Context) []admin.Term {
			return []admin.Term{{Instance: "a", ID: a.ID.String()}, {Instance: "b", ID: "2"}}
		},
		Fenced: func() {},
		Tell:   func(election.Input) {},
		Record: func(what string) { recorded <- what },
	})
	refuses := func(name, want string) {
		t.Helper()
		if err := f.Confirm(name); err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("confirmation of %s: %v, want %q", name, err, want)
		}
	}
	refuses("a", "this instance waits for no fence command")
	f.Open(3, func(epoch uint64) { opened <- epoch })
	defer f.Close()
	async.Poll(t.Context(), time.Millisecond, func() bool {
		why, _ := f.Failure()
		return why != ""
	})
	refuses("c", "waits for no fence command against c")
	refuses("a", "a is not off")
	silent.Store(true)
	if err := f.Confirm("a"); err != nil {
		t.Fatal(err)
	}
	<-opened
	if got := <-recorded; got != "fence of b by failover.fence.command" || len(recorded) > 0 {
		t.Errorf("the history has %q, and %d more", got, len(recorded))
	}
	refuses("a", "this instance waits for no fence command")
}
