package unitwork

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/instance/internal/work"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
)

// stalledDriver waits for systemd from a given moment on, for the length of the stall.
type stalledDriver struct {
	units.Driver
	from  time.Time
	stall time.Duration
}

func (d stalledDriver) Waited() time.Duration {
	const inEarlierRuns = time.Hour
	return inEarlierRuns + min(max(0, time.Since(d.from)), d.stall)
}

// killRecorder keeps the earliest time for the kill, as a keeper does.
type killRecorder struct {
	work.Process
	kill atomic.Pointer[time.Time]
}

func (p *killRecorder) Stop(grace time.Duration) {
	if at, known := time.Now().Add(grace), p.kill.Load(); known == nil || at.Before(*known) {
		p.kill.Store(&at)
	}
}

func TestStopTimeoutStandsStillWhileSystemdStalls(t *testing.T) {
	const s = time.Second
	for _, tt := range []struct{ timeout, after, stall, want time.Duration }{
		{10 * s, 0, 0, 10 * s},
		{10 * s, 0, 15 * s, 25 * s},
		{10 * s, 4 * s, 15 * s, 25 * s},
		{10 * s, 0, time.Hour, 30 * s},
		{0, 0, 15 * s, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, keeper := time.Now(), &killRecorder{}
			cfg := Config{
				Settings: &config.Settings{Workload: config.Workload{StopTimeout: tt.timeout}},
				Driver:   stalledDriver{from: began.Add(tt.after), stall: tt.stall},
			}
			(&unitRun{Process: keeper, Work: &Work{cfg: cfg}, untilExit: t.Context()}).startStopTimeout()
			time.Sleep(time.Minute)
			if got := keeper.kill.Load().Sub(began); got != tt.want {
				t.Errorf("%v: the kill comes after %v", tt, got)
			}
		})
	}
}

// fakeCommand is a Command whose keeper runs the given process.
type fakeCommand struct {
	*work.Command
	queue  async.Queue
	active work.Process
}

func (c *fakeCommand) Post(f func()) <-chan struct{} { return c.queue.Post(f) }
func (c *fakeCommand) ActiveProcess() work.Process   { return c.active }

// killedKeeper is a keeper that had to kill its processes.
type killedKeeper struct{ work.Process }

func (killedKeeper) Result() workload.Result { return workload.Result{TimedOut: true} }

// The kill is reported also if a unit had ended by itself before the others were stopped.
func TestKillOfUnitsIsReported(t *testing.T) {
	for _, outcome := range []*workload.Result{nil, {Err: errors.New("a unit has failed")}} {
		r := &unitRun{Process: killedKeeper{}}
		r.outcome.Store(outcome)
		if !r.Result().TimedOut {
			t.Errorf("with the outcome %v, the result has no kill", outcome)
		}
	}
}

func TestUnitsDoNotRunBeforeTheirKeeper(t *testing.T) {
	if got := new(Work).RefineState("running"); got != "starting" {
		t.Errorf("while the keeper is being started, the units are %s", got)
	}
}
