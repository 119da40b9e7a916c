package diagnose

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestServiceWorksWhileItsMasterAwaitsAJob(t *testing.T) {
	f := well()
	watch(f, time.Minute)
	since := f.service().Since
	f.View.Peers[0].State = heartbeat.StateDraining
	f.View.Peers[0].Flags |= heartbeat.FlagAwaitsJob
	if down, s := watch(f, time.Minute), f.service(); down || s.State != admin.ServiceWorks || s.Since != since {
		t.Errorf("the service is %+v", s)
	}
}

func TestOnlyTheWaitForStepsCountsAsWork(t *testing.T) {
	f := well()
	asMaster(f)
	f.ID = heartbeat.InstanceID{9}
	f.Settings.Workload.StopTimeout = time.Hour
	watch(f, time.Minute)
	f.View.State, f.Work = heartbeat.StateDraining, &admin.Workload{State: "stopping"}
	for _, f.AwaitsSteps = range []bool{true, false} {
		if down := watch(f, time.Minute); down == f.AwaitsSteps {
			t.Errorf("with AwaitsSteps %v, the service is %+v", f.AwaitsSteps, f.service())
		}
	}
}
