package control

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/instance/internal/protocol"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// successorPhase is the state of the only successor b, as the drained master sees it. The field named from is the time
// between the order to drain and the beginning of the phase.
type successorPhase struct {
	from     time.Duration
	state    heartbeat.State
	why      announce.Reasons
	isSilent bool
	failure  int64 // This is the time of the failed start that b reports, or 0.
	// crashesEvery is the time between two crashes of the service, which no heartbeat shows. It is 0 without crashes.
	crashesEvery time.Duration
}

// drainedMaster is a fake election with a lease of 5 s. Its master's term ends as soon as the master is drained.
type drainedMaster struct {
	Election
	// phases lists the successor's states over time. The first element is its state before the drain.
	phases []successorPhase
	// hasPositions selects protocol 3.3, in whose view a master is not eligible.
	hasPositions bool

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
	p.Eligible = !p.Why.Has(announce.Barring) && (!m.hasPositions || !p.State.Reigns())
	if phase.isSilent {
		p.Age = time.Since(m.orderedAt) - phase.from
	}

	v := election.View{State: heartbeat.StateSlave, Drained: m.isDrained, Peers: []election.PeerView{p}}
	if m.orderedAt.IsZero() {
		v.State = heartbeat.StateMaster
	}
	if p.State.Reigns() && p.Age < 5*time.Second {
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

// worksFor answers as the successor does. A silent one does not answer.
func (m *drainedMaster) worksFor(context.Context, election.PeerView) (time.Duration, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	phase := m.phase()
	worked := time.Since(m.orderedAt) - phase.from
	if phase.crashesEvery > 0 {
		worked %= phase.crashesEvery
	}
	return worked, !phase.isSilent
}

func (m *drainedMaster) control() *Control {
	s := &config.Settings{Units: []string{"web.service"}, Election: config.Election{Delay: time.Second, Retries: 5}}
	if m.hasPositions {
		s.Design = config.Design33
		s.Ping.Interval, s.Ping.Timeout = time.Second, 5*time.Second
	}

	return New(Config{
		Settings: s,
		ID:       heartbeat.InstanceID{1},
		Protocol: protocol.New(protocol.Config{Settings: s}),
		Election: m,
		Events:   func(context.Context) <-chan admin.Event { return nil },
		Reports:  m.reports,
		WorksFor: m.worksFor,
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
	starts := successorPhase{state: master, why: announce.ReasonStarting}
	silent := successorPhase{state: slave, isSilent: true}
	givesUp := func(from time.Duration) successorPhase {
		return successorPhase{from: from, state: slave, why: announce.ReasonPaused, failure: 2}
	}
	works := func(from time.Duration) successorPhase { return successorPhase{from: from, state: master} }

	type phases = []successorPhase
	for name, c := range map[string]struct {
		phases phases
		takes  time.Duration
		cause  string
	}{
		"it works at once":   {phases: phases{ready, works(0)}, takes: 5 * s},
		"it starts slowly":   {phases: phases{ready, starts, works(590 * s)}, takes: 595 * s},
		"the successor dies": {phases: phases{ready, silent}, takes: 7 * s, cause: "b has stopped or fallen silent"},
		"the start fails":    {phases: phases{ready, starts, givesUp(7 * s)}, takes: 9 * s, cause: "on b (a typo)"},
		"it fails after 4 s": {phases: phases{ready, works(0), givesUp(4 * s)}, takes: 6 * s, cause: "a typo"},
		"the successor dies while the service works": {
			phases: phases{ready, works(0), {from: 4 * s, state: master, isSilent: true}},
			takes:  11 * s,
			cause:  "fallen silent",
		},
		"it waits for a restart, and then works": {
			phases: phases{ready, works(0), {from: 3 * s, state: master, why: announce.ReasonCommand}, works(4 * s)},
			takes:  9 * s,
		},
		"it crashes between the heartbeats": {
			phases: phases{ready, {state: master, crashesEvery: 2 * s}, givesUp(30 * s)},
			takes:  32 * s,
			cause:  "a typo",
		},
		"the successor pauses": {
			phases: phases{ready, silent, {from: 5 * s, state: slave, why: announce.ReasonLate}, works(8 * s)},
			takes:  13 * s,
		},
		"the successor is late as master": {
			phases: phases{ready, {state: master, why: announce.ReasonLate}},
			takes:  5 * s,
		},
		"its instance restarts after the failure": {
			phases: phases{ready, starts, {from: 3 * s, state: slave, failure: 2}},
			takes:  5 * s,
			cause:  "a typo",
		},
		"the successor is drained too": {
			phases: phases{ready, {state: slave, why: announce.ReasonDrained}},
			takes:  2 * s,
			cause:  "all instances were drained",
		},
		"it was repaired": {phases: phases{hasFailed, {state: master, failure: 1}}, takes: 5 * s},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &drainedMaster{phases: c.phases}
				began := time.Now()
				m.wantOutcome(t, drainAndWait(t.Context(), m.control(), false), c.cause)
				if took := time.Since(began); (took - c.takes).Abs() > 300*time.Millisecond {
					t.Errorf("the drain took %v, want %v", took, c.takes)
				}
			})
		})
	}
}

func TestDrainUnderProtocol33WaitsForASuccessorThatStaysMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		phases := []successorPhase{{state: heartbeat.StateSlave}, {from: 8 * time.Second, state: heartbeat.StateMaster}}
		m := &drainedMaster{phases: phases, hasPositions: true}

		began := time.Now()
		m.wantOutcome(t, drainAndWait(t.Context(), m.control(), false), "")
		if took := time.Since(began).Round(time.Second); took != 13*time.Second {
			t.Errorf("the drain took %v, want 13s", took)
		}
	})
}

func TestDrainFailsAtItsTimeLimitAndStays(t *testing.T) {
	for deadline, want := range map[time.Duration]time.Duration{time.Minute: time.Minute, time.Hour: 10 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			starts := successorPhase{state: heartbeat.StateMaster, why: announce.ReasonStarting}
			m := &drainedMaster{phases: []successorPhase{{state: heartbeat.StateSlave}, starts}}

			began := time.Now()
			err := m.control().DrainBy(t.Context(), false, began.Add(deadline))
			if admin.KindOf(err) != admin.KindTimeout || !strings.Contains(err.Error(), "b is master, but") {
				t.Errorf("the drain returns %v, want a timeout with its reason", err)
			}
			if took := time.Since(began); (took - want).Abs() > time.Second {
				t.Errorf("the drain took %v, want %v", took, want)
			}
			m.wantOutcome(t, nil, "")
		})
	}
}

func TestRepeatedDrainMakesTheSameCheckAndUndoesNothing(t *testing.T) {
	const slave = heartbeat.StateSlave
	for successor, mustFail := range map[successorPhase]bool{
		{state: heartbeat.StateMaster}:             false,
		{state: slave, why: announce.ReasonPaused}: true,
	} {
		synctest.Test(t, func(t *testing.T) {
			m := &drainedMaster{phases: []successorPhase{{state: slave}, successor}}
			c := m.control()
			interrupted, cancel := context.WithCancel(t.Context())
			time.AfterFunc(time.Second, cancel)
			_ = drainAndWait(interrupted, c, false) // Its caller has left.

			if err := drainAndWait(t.Context(), c, false); (err != nil) != mustFail {
				t.Errorf("with %+v the repetition returns %v, want an error: %v", successor, err, mustFail)
			}
			m.wantOutcome(t, nil, "")
		})
	}
}

func TestDrainFailsIfTheInstanceIsResumedDuringTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &drainedMaster{phases: []successorPhase{{state: heartbeat.StateSlave}, {state: heartbeat.StateMaster}}}
		time.AfterFunc(time.Second, func() { _ = m.Tell(election.Resume{}) })
		m.wantOutcome(t, drainAndWait(t.Context(), m.control(), false), "resumed meanwhile")
	})
}

func TestDrainWithoutADeadlineDoesNotWaitForTheService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		starts := successorPhase{state: heartbeat.StateMaster, why: announce.ReasonStarting}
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

func TestRepetitionBesideAWaitingDrain(t *testing.T) {
	for name, force := range map[string]bool{"a forced one prevents the undo": true, "a plain one fails too": false} {
		withDyingSuccessor(t, name, func(t *testing.T, m *drainedMaster, c *Control) {
			first := make(chan error, 1)
			go func() { first <- drainAndWait(t.Context(), c, false) }()
			synctest.Wait()

			if err := drainAndWait(t.Context(), c, force); (err == nil) != force {
				t.Errorf("the repetition returns %v, want a success: %v", err, force)
			}
			if err := <-first; admin.KindOf(err) != admin.KindRefused {
				t.Errorf("the first drain returns %v, want a refusal", err)
			}
			if v, _ := m.View(); v.Drained != force {
				t.Errorf("the instance is drained: %v, want %v", v.Drained, force)
			}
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
