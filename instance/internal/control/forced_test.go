package control

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// A forced promotion that the election has dropped is ordered again, unless a master has been heard meanwhile.
func TestForcedOrderIsRepeated(t *testing.T) {
	slave := election.View{State: heartbeat.StateSlave, Why: heartbeat.ReasonCopying}
	claiming := election.View{State: heartbeat.StateClaiming}
	hopeless := election.View{State: heartbeat.StateClaiming, NoMajority: "1 vote is heard"}
	follows := election.View{State: heartbeat.StateSlave, Follow: heartbeat.Sighting{Instance: heartbeat.InstanceID{2}}}
	silent := follows
	silent.FollowAge = time.Hour
	unsaved := election.View{State: heartbeat.StateSlave, Unsaved: true}
	drained := election.View{State: heartbeat.StateSlave, Drained: true, Why: heartbeat.ReasonDrained}
	for name, tt := range map[string]struct {
		first, then election.View
		isRepeated  bool
		ending      string // of the error after the timeout
	}{
		"the claim is withdrawn":      {claiming, slave, true, "in time"},
		"an ordinary claim follows":   {claiming, hopeless, true, "in time"},
		"the epoch cannot be saved":   {claiming, unsaved, true, "cannot be written"},
		"a dead master's lease ends":  {silent, slave, true, "in time"},
		"the claim is won":            {claiming, election.View{State: heartbeat.StateOpening}, false, "in time"},
		"the instance is drained":     {claiming, drained, false, "it is drained"},
		"the master stays":            {follows, follows, false, "handed over to this instance"},
		"a master works, and is lost": {follows, slave, false, "run the command again"},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &play{scenes: []scene{{view: tt.first}, {at: time.Second, view: tt.then}}}
			ask(t, p, nil, func(a *Control) {
				late, ok := errors.AsType[*admin.Error](a.Promote(t.Context(), true))
				if !ok || !strings.HasSuffix(late.Detail, tt.ending) {
					t.Errorf("if %s, the error is %v, want %q", name, late, tt.ending)
				}
			})
			if n := p.promotions.Load(); (n > 1) != tt.isRepeated {
				t.Errorf("if %s, the order is given %d times", name, n)
			}
		})
	}
}

// A process that wakes from a stall does not know yet whether its operator has given up meanwhile.
func TestForcedOrderEndsWithItsOperator(t *testing.T) {
	for name, operatorWaits := range map[string]bool{"still waits": true, "has given up": false} {
		synctest.Test(t, func(t *testing.T) {
			slave := election.View{State: heartbeat.StateSlave}
			p := &play{scenes: []scene{{view: slave}}}
			ask(t, p, nil, func(a *Control) {
				ctx, giveUp := context.WithCancel(t.Context())
				defer giveUp()
				order := a.newForcedOrder()
				time.Sleep(time.Minute) // the stall
				order.repeatIfDropped(ctx, slave)
				if !operatorWaits {
					giveUp()
				}
				for range 15 {
					time.Sleep(a.cfg.Settings.Every() / 10)
					order.repeatIfDropped(ctx, slave)
				}
				synctest.Wait()
			})
			if n := p.promotions.Load(); (n > 0) != operatorWaits {
				t.Errorf("if the operator %s, the order is repeated %d times", name, n)
			}
		})
	}
}
