package control

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/instance/internal/protocol"
)

// successorPhase is the state of the only successor b, as the drained master sees it. The field named from is the time
// between the order to drain and the beginning of the phase.
type successorPhase struct {
	from     time.Duration
	state    heartbeat.State
	why      heartbeat.Reasons
	isSilent bool
	failure  int64 // This is the time of the failed start that b reports, or 0.
}

// drainedMaster is a fake election with a lease of 5 s. Its master's term ends as soon as the master is drained.
type drainedMaster struct {
	Election
	// phases lists the successor's states over time. The first element is its state before the drain.
	phases []successorPhase

	mu        sync.Mutex // It guards the following fields.
	orderedAt time.Time
	isDrained bool
}

var successorID = heartbeat.InstanceID{2}

func (m *drainedMaster) Tell(in election.Input) error {
	m.mu.Lock()
	defer m.mu.Unlock()

	_, isResume := in.(election.Resume)
	m.isDrained = !isResume
	if m.isDrained {
		m.orderedAt = time.Now()
	}
	return nil
}

// phase returns the present phase of the successor. The caller holds mu.
func (m *drainedMaster) phase() successorPhase {
	present := m.phases[0]
	for _, phase := range m.phases[1:] {
		if !m.orderedAt.IsZero() && time.Since(m.orderedAt) >= phase.from {
			present = phase
		}
	}
	return present
}

func (m *drainedMaster) View() (election.View, error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	phase := m.phase()
	p := election.PeerView{ID: successorID, Name: "b", State: phase.state, Why: phase.why, Confirmed: true}
	p.Eligible = !p.Why.Has(heartbeat.Barring)
	if phase.isSilent {
		p.Age = time.Since(m.orderedAt) - phase.from
	}

	v := election.View{State: heartbeat.StateSlave, Drained: m.isDrained, Peers: []election.PeerView{p}}
	if m.orderedAt.IsZero() {
		v.State = heartbeat.StateMaster
	}
	if p.State.Reigns() {
		v.Follow.Instance = p.ID
	}
	return v, nil
}

func (m *drainedMaster) reports() peerReports {
	m.mu.Lock()
	defer m.mu.Unlock()

	var report peerinfo.Report
	if at := m.phase().failure; at > 0 {
		report.FailedStart = peerinfo.FailedStart{Time: time.Unix(at, 0), Cause: "a typo"}
	}
	return peerReports{successorID: report}
}

func (m *drainedMaster) control() *Control {
	s := &config.Settings{Units: []string{"web.service"}, Election: config.Election{Delay: time.Second, Retries: 5}}
	return New(Config{
		Settings: s,
		ID:       heartbeat.InstanceID{1},
		Protocol: protocol.New(protocol.Config{Settings: s}),
		Election: m,
		Events:   func(context.Context) <-chan admin.Event { return nil },
		Reports:  m.reports,
	})
}

// drainAndWait orders a drain with a distant deadline, like the subcommand drain, which has no timeout.
func drainAndWait(ctx context.Context, c *Control, force bool) error {
	return c.DrainBy(ctx, force, time.Now().Add(time.Hour))
}

// wantOutcome checks the result of a drain. If cause is empty, the drain must have succeeded and still be in effect.
func (m *drainedMaster) wantOutcome(t *testing.T, err error, cause string) {
	t.Helper()
	if v, _ := m.View(); v.Drained != (cause == "") {
		t.Errorf("the instance is drained: %v, want %v", v.Drained, cause == "")
	}

	isRefusal := admin.KindOf(err) == admin.KindRefused && strings.Contains(err.Error(), cause)
	if (cause == "" && err != nil) || (cause != "" && !isRefusal) {
		t.Errorf("the drain returns %v, want the cause %q", err, cause)
	}
}

func TestDrainSucceedsOnlyIfTheServiceCanGoOn(t *testing.T) {
	const s = time.Second
	const slave, master = heartbeat.StateSlave, heartbeat.StateMaster
	ready := successorPhase{state: slave}
	hasFailed := successorPhase{state: slave, failure: 1}
	starts := successorPhase{state: master, why: heartbeat.ReasonStarting}
	silent := successorPhase{state: slave, isSilent: true}
	givesUp := func(from time.Duration) successorPhase {
		return successorPhase{from: from, state: slave, why: heartbeat.ReasonPaused, failure: 2}
	}
	works := func(from time.Duration) successorPhase { return successorPhase{from: from, state: master} }

	type phases = []successorPhase
	for name, c := range map[string]struct {
		phases phases
		takes  time.Duration
		cause  string
	}{
		"it works at once":      {phases: phases{ready, works(0)}},
		"it starts slowly":      {phases: phases{ready, starts, works(8 * s)}, takes: 8 * s},
		"it is still starting":  {phases: phases{ready, starts}, takes: 15 * s},
		"the successor dies":    {phases: phases{ready, silent}, takes: 7 * s, cause: "b has stopped or fallen silent"},
		"the start fails":       {phases: phases{ready, starts, givesUp(7 * s)}, takes: 9 * s, cause: "on b (a typo)"},
		"it fails at the limit": {phases: phases{ready, starts, givesUp(14 * s)}, takes: 16 * s, cause: "a typo"},
		"it waits for a restart at the limit, and then works": {
			phases: phases{ready, starts, {from: 12 * s, state: master, why: heartbeat.ReasonCommand}, works(17 * s)},
			takes:  15 * s,
		},
		"the successor pauses": {
			phases: phases{ready, silent, {from: 5 * s, state: slave, why: heartbeat.ReasonLate}, works(8 * s)},
			takes:  8 * s,
		},
		"its instance restarts after the failure": {
			phases: phases{ready, starts, {from: 3 * s, state: slave, failure: 2}},
			takes:  5 * s,
			cause:  "a typo",
		},
		"the successor is drained too": {
			phases: phases{ready, {state: slave, why: heartbeat.ReasonDrained}},
			takes:  2 * s,
			cause:  "all instances were drained",
		},
		"it fails again after running for a while": {
			phases: phases{hasFailed, {state: master, failure: 1}, givesUp(60 * s)},
			takes:  62 * s,
			cause:  "a typo",
		},
		"it was repaired": {phases: phases{hasFailed, {state: master, failure: 1}, works(11 * s)}, takes: 11 * s},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &drainedMaster{phases: c.phases}
				began := time.Now()
				m.wantOutcome(t, drainAndWait(t.Context(), m.control(), false), c.cause)
				if took := time.Since(began); (took - c.takes).Abs() > 200*time.Millisecond {
					t.Errorf("the drain took %v, want %v", took, c.takes)
				}
			})
		})
	}
}

// In release 0.12.0 a drain did not wait for the service. So a script for that release may call the API with a short
// timeout, which would expire if the drain waited.
func TestDrainWithoutADeadlineDoesNotWaitForTheService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		starts := successorPhase{state: heartbeat.StateMaster, why: heartbeat.ReasonStarting}
		m := &drainedMaster{phases: []successorPhase{{state: heartbeat.StateSlave}, starts}}

		began := time.Now()
		m.wantOutcome(t, m.control().Drain(t.Context(), false), "")
		if took := time.Since(began); took > time.Second {
			t.Errorf("the drain took %v, want at most a second", took)
		}
	})
}

// withDyingSuccessor runs a test in which the successor dies, so that a drain would be undone after 7 s.
func withDyingSuccessor(t *testing.T, name string, test func(*testing.T, *drainedMaster, *Control)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			slave := heartbeat.StateSlave
			m := &drainedMaster{phases: []successorPhase{{state: slave}, {state: slave, isSilent: true}}}
			test(t, m, m.control())
		})
	})
}

func TestNoDrainIsUndoneAfterACommandHasSucceeded(t *testing.T) {
	withDyingSuccessor(t, "a local deadline", func(t *testing.T, m *drainedMaster, c *Control) {
		ctx, cancel := context.WithTimeout(t.Context(), 6*time.Second)
		defer cancel()
		err := drainAndWait(ctx, c, false)
		time.Sleep(time.Minute)
		m.wantOutcome(t, err, "")
	})

	withDyingSuccessor(t, "a remote deadline", func(t *testing.T, m *drainedMaster, c *Control) {
		m.wantOutcome(t, c.DrainBy(t.Context(), false, time.Now().Add(6*time.Second)), "")
	})

	for name, cause := range map[string]string{"a forced repetition": "", "a plain repetition": "fallen silent"} {
		withDyingSuccessor(t, name, func(t *testing.T, m *drainedMaster, c *Control) {
			first := make(chan error)
			go func() { first <- drainAndWait(t.Context(), c, false) }()
			synctest.Wait()

			second := drainAndWait(t.Context(), c, cause == "")
			m.wantOutcome(t, <-first, cause)
			m.wantOutcome(t, second, cause)
		})
	}
}

func TestDrainFailsIfTheInstanceIsStoppedDuringTheWait(t *testing.T) {
	withDyingSuccessor(t, "with a repetition", func(t *testing.T, m *drainedMaster, c *Control) {
		ctx, stopInstance := context.WithCancel(t.Context())
		results := make(chan error)
		for range 2 {
			go func() { results <- drainAndWait(ctx, c, false) }()
			time.Sleep(2 * time.Second)
		}
		stopInstance()

		for range 2 {
			if err := <-results; admin.KindOf(err) != admin.KindUnavailable {
				t.Errorf("the drain returns %v, want that the instance was stopped", err)
			}
		}
		m.wantOutcome(t, nil, "")
	})
}
