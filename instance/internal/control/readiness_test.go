package control

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// besideProvider returns the facts of an instance without a service, whose peer has a command and an address.
func besideProvider() *diagnose.Facts {
	service := announce.ServiceOf(1, 1, 7) | announce.ServiceCommand
	return &diagnose.Facts{
		Now:      time.Now(),
		Settings: &config.Settings{Election: config.Election{Delay: time.Second, Retries: 5}},
		View:     election.View{State: heartbeat.StateSlave, Peers: []election.PeerView{{Name: "a", Service: service}}},
	}
}

// A master without a command gives way with a cause that neither blames a command nor counts as flapping.
func TestMasterWithoutCommandResigns(t *testing.T) {
	f := besideProvider()
	aside := standingAside{triedPeers: f.View.Peers}
	handover, successors := aside.dueHandover(f)
	if handover.Cause != election.CauseResignation || len(successors) != 1 {
		t.Errorf("the hand-over is %+v, to one of %v", handover, successors)
	}
}

// A master with a part of the service does not stop it again and again for a peer on which the whole fails.
func TestPartialMasterGivesWayOnce(t *testing.T) {
	f, aside := besideProvider(), standingAside{}
	f.Work = &admin.Workload{Command: []string{"serve"}}
	for _, want := range []string{diagnose.NoService, ""} {
		handover, successors := aside.dueHandover(f)
		if aside.triedPeers = successors; handover.Reason != want {
			t.Errorf("the hand-over is %+v, want the reason %q", handover, want)
		}
	}
}

func TestStandingAsideEndsWithoutMaster(t *testing.T) {
	f := besideProvider()
	aside := standingAside{masterSeenAt: f.Now}
	if !aside.refrainsFromClaim(f) {
		t.Error("it does not stand aside during an election")
	}
	if f.Now = f.Now.Add(asideLeases * f.Settings.Down()); aside.refrainsFromClaim(f) {
		t.Error("it stands aside although nobody else becomes master")
	}
	if f.View.Follow.Instance[0] = 1; !aside.refrainsFromClaim(f) {
		t.Error("it does not stand aside for the next master")
	}
}

// The time that a visit takes must not shift the following visits. Otherwise the periodic checks of an idle instance
// would drift apart, and each would wake the process separately.
func TestWatchFactsKeepsItsRhythm(t *testing.T) {
	const ms = time.Millisecond
	for name, tt := range map[string]struct {
		state    heartbeat.State
		watchFor time.Duration
		want     []time.Duration
	}{
		"an idle slave": {heartbeat.StateSlave, 350 * ms, []time.Duration{0, 100 * ms, 200 * ms, 300 * ms}},
		"a new master":  {heartbeat.StateMaster, 35 * ms, []time.Duration{0, 13 * ms, 26 * ms}},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &play{scenes: []scene{{view: election.View{State: tt.state}}}}
			p.local.HealthPending = true

			ask(t, p, nil, func(c *Control) {
				ctx, cancel := context.WithTimeout(t.Context(), tt.watchFor)
				defer cancel()

				var visits []time.Duration
				began := time.Now()
				c.watchFacts(ctx, 100*ms, func(*diagnose.Facts) {
					visits = append(visits, time.Since(began))
					time.Sleep(3 * ms)
				})
				if !slices.Equal(visits, tt.want) {
					t.Errorf("%s: the visits began at %v, want %v", name, visits, tt.want)
				}
			})
		})
	}
}
