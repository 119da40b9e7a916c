package unitwork

import (
	"context"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance/internal/work"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// graceRecorder is a process that notes how much time it gets to stop.
type graceRecorder struct {
	work.Process
	grace time.Duration
}

func (p *graceRecorder) Stop(grace time.Duration) { p.grace = grace }

func TestOnlyAPlannedStopWaitsForJobs(t *testing.T) {
	for _, tt := range []struct {
		planned         bool
		stop, job, want time.Duration
	}{
		{true, time.Second, time.Hour, time.Hour + time.Second + units.AcceptLimit},
		{true, time.Second, 0, 2*time.Second + units.AcceptLimit},
		{true, 0, 0, 0},
		{false, time.Second, time.Hour, 0},
		{false, 0, time.Hour, 0},
	} {
		s := &config.Settings{Workload: config.Workload{StopTimeout: tt.stop, JobTimeout: tt.job}}
		u := &Work{cfg: Config{Settings: s}}
		keeper := &graceRecorder{}
		r := &unitRun{
			Process: keeper, Work: u, beginUnitsStop: func() {}, requestStop: func() {},
		}
		r.untilHurry, r.hurry = context.WithCancel(t.Context())
		r.begun.Store(true)
		u.command = &fakeCommand{active: r}

		grace := s.StopBudget()
		if tt.planned {
			grace = tt.stop
		}
		u.BeginStop(tt.planned)
		if r.Stop(grace); keeper.grace != tt.want {
			t.Errorf("%+v: the units get %v", tt, keeper.grace)
		}
	}
}
