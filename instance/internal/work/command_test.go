package work

import (
	"fmt"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
)

type fakeKeeper struct {
	Process
	started chan struct{}
	echo    time.Duration
}

func (k *fakeKeeper) Started() <-chan struct{} { return k.started }
func (k *fakeKeeper) LastEcho() time.Duration  { return k.echo }

func TestDeafKeeper(t *testing.T) {
	const ms = time.Millisecond
	s := &config.Settings{}
	s.Election.Delay, s.Election.Retries = 100*ms, 10 // a lease of 800 ms, so a patience of 400 ms
	running := make(chan struct{})
	close(running)
	type look struct {
		at, echo time.Duration
		want     bool
	}
	for _, tt := range []struct {
		name    string
		started chan struct{}
		looks   []look
	}{
		{"answers", running, []look{{100 * ms, 50 * ms, false}, {500 * ms, 450 * ms, false}}},
		{"silent", running, []look{{400 * ms, 0, false}, {401 * ms, 0, false}, {430 * ms, 0, false},
			{460 * ms, 0, true}}},
		{"this process was stalled; the echo is read a little later", running, []look{
			{900 * ms, 100 * ms, false}, {910 * ms, 100 * ms, false}, {920 * ms, 915 * ms, false},
			{1000 * ms, 915 * ms, false},
		}},
		{"silent, answers, silent again", running, []look{
			{500 * ms, 0, false}, {520 * ms, 510 * ms, false}, {1000 * ms, 510 * ms, false},
			{1040 * ms, 510 * ms, false}, {1060 * ms, 510 * ms, true},
		}},
		{"is long in starting", make(chan struct{}), []look{{900 * ms, 0, false}, {5000 * ms, 0, false}}},
		{"never starts", make(chan struct{}), []look{{5001 * ms, 0, false}, {5100 * ms, 0, true}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w, k := newCommand(alone(s), nil, nil), &fakeKeeper{started: tt.started}
			p := &run{Process: k}
			for _, l := range tt.looks {
				k.echo = l.echo
				if got := w.keeperHangs(p, l.at); got != l.want {
					t.Errorf("at %v, last echo %v: deaf = %v, want %v", l.at, l.echo, got, l.want)
				}
			}
		})
	}
}

// A master whose keeper is frozen before it starts the command must not pass for one that works.
func TestCommandThatHasNotStarted(t *testing.T) {
	s := &config.Settings{}
	s.Election.Delay, s.Election.Retries = time.Second, 5
	w, k := newCommand(alone(s), nil, nil), &fakeKeeper{started: make(chan struct{})}
	p := &run{Process: k}
	p.mayWork.Store(true)
	w.activeRun.Store(p)
	w.setState("running")
	stateIfBegun := func(at time.Duration) string {
		p.begunAt.Store(int64(at))
		return w.Status().State
	}
	if got := stateIfBegun(now() + time.Hour); got != "running" {
		t.Errorf("at first it is %s", got)
	}
	if got := stateIfBegun(1); got != "starting" {
		t.Errorf("long after the order it is %s", got)
	}
	close(k.started)
	if got := stateIfBegun(1); got != "running" {
		t.Errorf("once it runs it is %s", got)
	}
}

// startingUnits are units that have not started yet.
type startingUnits struct{ noUnits }

func (startingUnits) RefineState(string) string { return "starting" }

func TestUnitsDoNotRunBeforeTheirKeeper(t *testing.T) {
	w := newCommand(alone(&config.Settings{}), nil, nil)
	w.units = startingUnits{}
	w.setState("running")
	if got := w.Status().State; got != "starting" {
		t.Errorf("while the keeper is being started, the units are %s", got)
	}
}

func (k *fakeKeeper) Pid() int { return 1 }

func now() time.Duration { return boottime.Now() }

func token(epoch uint64) string { return fmt.Sprintf("%020d-id", epoch) }

// alone returns the configuration of work that has no instance around it.
func alone(s *config.Settings) *Config {
	return &Config{
		Settings: s,
		ID:       heartbeat.InstanceID{1},
		Token:    token,
		Ending:   new(Ending),
		Publish:  func(_, _, _ string) {},
		Exited:   func() {},
		Flush:    func() {},
		Stopped:  func() {},
		Tell:     func(election.Input) {},
		GiveUp:   func(string, election.Cause) {},

		InMaintenance: func() bool { return false },
		Record:        func(string) {},
		TimedOut:      func(string, time.Duration) {},
	}
}

func mustNew(t *testing.T, cfg *Config) Work {
	t.Helper()
	w, err := New(*cfg)
	if err != nil {
		t.Fatal(err)
	}
	return w
}
