package work

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
)

// An instance that ends because its command has failed does not report a planned stop.
func TestCauseOfGoodbye(t *testing.T) {
	failure := election.Stop{Cause: election.CauseWorkload}
	for name, tt := range map[string]struct {
		code int
		ran  time.Duration
		want election.Input
	}{
		"it fails":                    {1, time.Hour, failure},
		"it goes into the background": {0, 20 * time.Second, failure},
		"it has finished":             {0, time.Hour, nil},
	} {
		sup, err := workload.NewSupervisor(workload.Policy{Restart: workload.RestartNo, Window: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		cfg := alone(&config.Settings{})
		cfg.Settings.Election.Delay, cfg.Settings.Election.Retries = time.Second, 5
		cfg.Settings.Workload.Window = time.Minute
		cfg.Command = []string{"serve"}
		var told election.Input
		cfg.Tell = func(in election.Input) { told = in }
		cfg.Quit = func(int, error) {}
		r := newRunner(cfg, sup, &Command{})
		r.shouldRun, r.now = true, func() time.Duration { return tt.ran }
		r.ended(workload.Result{Cause: workload.CauseExited, Code: tt.code}, "", nil)
		if told != tt.want {
			t.Errorf("%s: the election was told %+v, want %+v", name, told, tt.want)
		}
	}
}
