package diagnose

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/heartbeat"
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
