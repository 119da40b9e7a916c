package control

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// formerMaster is the fake election of the instance a, which has handed over. After returnsAt it is master again,
// unless that time is 0.
type formerMaster struct {
	*drainedMaster
	returnsAt time.Duration
}

func (m formerMaster) View() (election.View, error) {
	v, err := m.drainedMaster.View()
	v.Drained = false
	if m.returnsAt > 0 && time.Since(m.orderedAt) >= m.returnsAt {
		v.State = heartbeat.StateMaster
	}
	return v, err
}

func TestSwitchoverSucceedsOnlyIfTheServiceWorksOnTheSuccessor(t *testing.T) {
	const s = time.Second
	const slave, master = heartbeat.StateSlave, heartbeat.StateMaster
	ready := successorPhase{state: slave}
	starts := successorPhase{state: master, why: announce.ReasonStarting}
	givesUp := successorPhase{from: 7 * s, state: slave, why: announce.ReasonPaused, failure: 2}

	type phases = []successorPhase
	for name, c := range map[string]struct {
		phases           phases
		returnsAt, takes time.Duration
		kind             admin.Kind
		text             string
	}{
		"it works at once": {phases: phases{ready, {state: master}}, takes: 5 * s},
		"it starts slowly": {phases: phases{ready, starts, {from: 50 * s, state: master}}, takes: 55 * s},
		"the start fails":  {phases{ready, starts, givesUp}, 0, 9 * s, admin.KindRefused, "on b (a typo)"},
		"it comes back":    {phases{ready, starts, givesUp}, 8 * s, 8 * s, admin.KindRefused, "a has taken over"},
		"it never works":   {phases{ready, starts}, 0, time.Minute, admin.KindTimeout, "switchover --to a"},
		"the successor dies": {
			phases{ready, {state: slave, isSilent: true}}, 0, 7 * s, admin.KindRefused, "fallen silent",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &drainedMaster{phases: c.phases}
				a := m.control()
				a.cfg.Settings.Name = "a"
				a.cfg.Election = formerMaster{m, c.returnsAt}
				a.cfg.Facts = func(v election.View) *diagnose.Facts {
					return &diagnose.Facts{Settings: a.cfg.Settings, View: v}
				}

				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				awaitService := a.WatchSwitchover()
				m.orderedAt = time.Now()
				err := awaitService(ctx, "b")

				got := ""
				if failure, ok := err.(*admin.Error); ok && failure.Kind == c.kind {
					got = failure.Detail + "; " + failure.Mend
				}
				if (err == nil) != (c.text == "") || !strings.Contains(got, c.text) {
					t.Errorf("the switchover returns %v (%s), want %q of the kind %q", err, got, c.text, c.kind)
				}
				if took := time.Since(m.orderedAt); (took - c.takes).Abs() > 300*time.Millisecond {
					t.Errorf("the switchover took %v, want %v", took, c.takes)
				}
			})
		})
	}
}
