package control

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// A forced promotion that the election has dropped is not ordered again, because its operator may have given up
// unnoticed. The timeout says what hindered it.
func TestForcedOrderIsGivenOnce(t *testing.T) {
	t.Parallel()
	slave := election.View{State: heartbeat.StateSlave, Why: announce.ReasonCopying}
	claiming := election.View{State: heartbeat.StateClaiming}
	hopeless := election.View{State: heartbeat.StateClaiming, NoMajority: "1 vote is heard"}
	follows := election.View{State: heartbeat.StateSlave, Follow: heartbeat.Sighting{Instance: heartbeat.InstanceID{2}}}
	silent := follows
	silent.FollowAge = time.Hour
	unsaved := election.View{State: heartbeat.StateSlave, Unsaved: true}
	drained := election.View{State: heartbeat.StateSlave, Drained: true, Why: announce.ReasonDrained}
	for name, tt := range map[string]struct {
		first, then election.View
		ending      string // of the error after the timeout
	}{
		"the claim is withdrawn":      {claiming, slave, "run the command again"},
		"an ordinary claim follows":   {claiming, hopeless, "run the command again"},
		"the epoch cannot be saved":   {claiming, unsaved, "cannot be written"},
		"a dead master's lease ends":  {silent, slave, "run the command again"},
		"the claim is won":            {claiming, election.View{State: heartbeat.StateOpening}, "in time"},
		"the instance is drained":     {claiming, drained, "it is drained"},
		"the master stays":            {follows, follows, "handed over to this instance"},
		"a master works, and is lost": {follows, slave, "run the command again"},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &play{scenes: []scene{{view: tt.first}, {at: time.Second, view: tt.then}}}
			ask(t, p, nil, func(a *Control) {
				late, ok := errors.AsType[*admin.Error](a.Promote(t.Context(), true))
				if !ok || !strings.HasSuffix(late.Detail, tt.ending) {
					t.Errorf("if %s, the error is %v, want %q", name, late, tt.ending)
				}
			})
			if n := p.promotions.Load(); n != 1 {
				t.Errorf("if %s, the order is given %d times", name, n)
			}
		})
	}
}

// Force changes nothing on a master whose voters live. One whose lease runs out is promoted again.
func TestForceOnAMaster(t *testing.T) {
	const ms = time.Millisecond
	master := func(left time.Duration) election.View {
		return election.View{State: heartbeat.StateMaster, Needed: 2, GuardLeft: left}
	}
	for name, tt := range map[string]struct {
		scenes     []scene
		promotions int32
	}{
		"there is no quorum":   {[]scene{{view: election.View{State: heartbeat.StateMaster}}}, 0},
		"the lease is renewed": {[]scene{{view: master(300 * ms)}, {at: 100 * ms, view: master(400 * ms)}}, 0},
		"the lease runs out": {[]scene{
			{view: master(300 * ms)},
			{at: 300 * ms, view: election.View{State: heartbeat.StateStopping}},
			{at: 400 * ms, view: election.View{State: heartbeat.StateSlave}},
			{at: 600 * ms, view: master(400 * ms)},
		}, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &play{scenes: tt.scenes, asked: 1}
			ask(t, p, nil, func(a *Control) {
				if err := a.Promote(t.Context(), true); err != nil || p.promotions.Load() != tt.promotions {
					t.Errorf("if %s, there are %d promotions, and the error %v", name, p.promotions.Load(), err)
				}
			})
		})
	}
}
