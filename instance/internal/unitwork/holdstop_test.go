package unitwork

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

func TestHandoverAfterACallOffHasTheWholeJobTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 10 * time.Second
		answers := make(chan election.Input, 2)
		cfg := Config{
			Settings: &config.Settings{
				Election: config.Election{Delay: time.Minute, Retries: 5},
				Workload: config.Workload{StopTimeout: time.Second, JobTimeout: timeout},
			},
			IsUnusable: func() bool { return false },
			Tell:       func(in election.Input) { answers <- in },
		}
		w := &Work{cfg: cfg, jobs: &Jobs{lists: units.Jobs{Running: []string{"backup.service"}}}}
		w.command = &fakeCommand{active: &unitRun{Work: w, untilUnitsStop: t.Context()}}

		w.HoldStop()
		time.Sleep(timeout / 2)
		w.CallOffStop()
		synctest.Wait()
		if w.jobs.delaysStop() || len(w.AwaitedJobs()) > 0 {
			t.Fatal("the job is still awaited or refused after the call-off, want neither")
		}

		// The last answer lets the election stop the units although the job still runs.
		began := time.Now()
		for _, want := range []election.JobsEnded{{Waited: true}, {}} {
			w.HoldStop()
			if got := <-answers; got != want || time.Since(began) != timeout {
				t.Errorf("the answer is %+v after %v, want %+v after %v", got, time.Since(began), want, timeout)
			}
		}
	})
}
