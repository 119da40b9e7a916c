package work

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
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
	process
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
			cfg := &Config{
				Settings: &config.Settings{Workload: config.Workload{StopTimeout: tt.timeout}},
				Units:    stalledDriver{from: began.Add(tt.after), stall: tt.stall},
			}
			(&unitRun{process: keeper, unitWork: &unitWork{cfg: cfg}, untilExit: t.Context()}).startStopTimeout()
			time.Sleep(time.Minute)
			if got := keeper.kill.Load().Sub(began); got != tt.want {
				t.Errorf("%v: the kill comes after %v", tt, got)
			}
		})
	}
}
