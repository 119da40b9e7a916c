package control

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/protocol"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

func failure(why string) []election.Event {
	return []election.Event{{Type: election.EventHandoverFails, Detail: why}}
}

func TestOrderThatIsCalledOffSaysWhy(t *testing.T) {
	t.Parallel()
	peers := []election.PeerView{{ID: heartbeat.InstanceID{2}, Name: "b", Eligible: true, Confirmed: true}}
	works := election.View{State: heartbeat.StateMaster, Peers: peers}
	waits := election.View{State: heartbeat.StateMaster, Peers: peers, HandoverWaits: true, Laggard: "b"}
	slaves := []cache.Follower{{Name: "b", BehindBytes: 3 << 20}}

	orders := map[string]func(context.Context, *Control) error{
		"drain": func(ctx context.Context, c *Control) error { return c.Drain(ctx, false) },
		"switchover": func(ctx context.Context, c *Control) error {
			_, err := c.Switchover(ctx, "")
			return err
		},
	}
	hints := map[string]string{
		"b is still 9 records behind": "3.0 MiB of the cache, or accept an outage until then with: " +
			"interlok-ha drain --force",
		election.ReasonCancelled: "interlok-ha status",
	}

	for name, order := range orders {
		for why, hint := range hints {
			synctest.Test(t, func(t *testing.T) {
				// The wait outlasts the usual time limit of an order.
				p := &play{scenes: []scene{{view: works}, {view: waits}, {time.Minute, works, failure(why)}}}
				ask(t, p, nil, func(c *Control) {
					c.cfg.Slaves = func() []cache.Follower { return slaves }
					e, ok := errors.AsType[*admin.Error](order(t.Context(), c))
					isRefused := ok && e.Kind == admin.KindRefused
					if !isRefused || !strings.HasSuffix(e.Detail, why) || !strings.HasSuffix(e.Mend, hint) {
						t.Errorf("%s: %#v, want a refusal with %q and %q", name, e, why, hint)
					}
				})
			})
		}
	}
}

func TestCancelSucceedsOnlyIfItEndsAHandover(t *testing.T) {
	for _, tt := range []struct {
		state  heartbeat.State
		events []election.Event
		want   admin.Kind
	}{
		{heartbeat.StateMaster, failure(election.ReasonCancelled), admin.KindOf(nil)},
		{heartbeat.StateMaster, nil, admin.KindRefused},
		{heartbeat.StateDraining, nil, admin.KindRefused},
		{heartbeat.StateSlave, nil, admin.KindNotMaster},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &play{scenes: []scene{{}, {0, election.View{State: tt.state}, tt.events}}}
			ask(t, p, nil, func(c *Control) {
				if err := c.CancelSwitchover(t.Context()); admin.KindOf(err) != tt.want {
					t.Errorf("as %v: %v, want the kind %q", tt.state, err, tt.want)
				}
			})
		})
	}
}

// inputCounter is an election that only counts its inputs.
type inputCounter struct {
	Election
	count int
}

func (e *inputCounter) Tell(election.Input) error {
	e.count++
	return nil
}

// countingControl returns a Control whose only slave is in sync or not.
func countingControl(inSync bool) (*Control, *inputCounter) {
	s := &config.Settings{Failback: time.Second, Election: config.Election{Delay: time.Second, Retries: 5}}
	inputs := &inputCounter{}
	return New(Config{
		Settings: s,
		Election: inputs,
		Protocol: protocol.New(protocol.Config{Settings: s}),
		Facts:    func(v election.View) *diagnose.Facts { return &diagnose.Facts{Settings: s, View: v} },
		Slaves:   func() []cache.Follower { return []cache.Follower{{InStep: inSync}} },
	}), inputs
}

func TestFailbackWaitsUntilThePreferredMachineIsInSync(t *testing.T) {
	for name, tt := range map[string]struct {
		inSync bool
		own    announce.Reasons
		want   int
	}{
		"in sync":                   {true, 0, 1},
		"out of sync":               {false, 0, 0},
		"the service does not work": {false, announce.ReasonCommand, 1},
	} {
		c, inputs := countingControl(tt.inSync)
		v, _ := readyPreferred{}.View()
		v.Why = tt.own

		c.failBack(v, time.Now().Add(-time.Hour))
		if inputs.count != tt.want {
			t.Errorf("%s: %d failbacks were ordered, want %d", name, inputs.count, tt.want)
		}
	}
}

func TestOnlyAnAnswerAfterTheOpeningOfAStreamShowsThatDataArrives(t *testing.T) {
	for name, tt := range map[string]struct {
		slave cache.Follower
		want  int
	}{
		"a slow link":            {cache.Follower{Age: time.Minute, Silent: time.Second}, 1},
		"a large record":         {cache.Follower{Age: time.Minute, InStep: true, Behind: 1}, 1},
		"nothing is missing":     {cache.Follower{Age: time.Minute, InStep: true}, 0},
		"a new stream":           {cache.Follower{Age: time.Millisecond}, 0},
		"large packets are lost": {cache.Follower{Age: 5 * time.Second, Silent: 4900 * time.Millisecond}, 0},
	} {
		c, inputs := countingControl(false)
		c.cfg.Slaves = func() []cache.Follower { return []cache.Follower{tt.slave} }

		c.reportReceivingSlaves()
		if inputs.count != tt.want {
			t.Errorf("%s: the election got %d reports, want %d", name, inputs.count, tt.want)
		}
	}
}
