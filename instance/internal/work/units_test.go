package work

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
)

// recordingUnits are units with a running job. They record their calls, and those of their keeper.
type recordingUnits struct {
	noUnits
	Process
	calls  []string
	endJob func()
}

func (u *recordingUnits) BeginStop(planned bool) {
	u.calls = append(u.calls, fmt.Sprint("begin ", planned))
}
func (u *recordingUnits) Stop(time.Duration)    { u.calls = append(u.calls, "stop") }
func (u *recordingUnits) Done() <-chan struct{} { return nil }

func (u *recordingUnits) AwaitJobs(done func()) bool {
	u.endJob = done
	return true
}

func TestCommandStopsOnlyWhenTheJobsHaveEndedOrMastershipIsLost(t *testing.T) {
	for isLost, want := range map[bool][]string{
		false: {"begin true", "drain", "stop"},
		true:  {"begin true", "begin false", "stop"},
	} {
		synctest.Test(t, func(t *testing.T) {
			units := &recordingUnits{}
			cfg := alone(&config.Settings{})
			cfg.Units = units
			cfg.Drain = func() { units.calls = append(units.calls, "drain") }
			w := newCommand(cfg, nil, nil)
			w.activeRun.Store(&run{Process: units})

			<-w.Post(func() { w.end(true) })
			if isLost {
				<-w.Post(func() { w.end(false) })
			}
			units.endJob()
			synctest.Wait()

			if !slices.Equal(units.calls, want) {
				t.Errorf("mastership is lost: %v; calls = %q, want %q", isLost, units.calls, want)
			}
		})
	}
}
