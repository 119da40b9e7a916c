package diagnose

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestFirstFailedCheckIsAnOutageButNoProblem(t *testing.T) {
	f := well()
	asMaster(f)
	f.ID = idM
	observe := func(seconds int) {
		for range seconds {
			f.Now = f.Now.Add(time.Second)
			f.Uptime = f.NextUptime()
		}
	}

	observe(60)
	f.HealthFailsSince = f.Now.Add(-5 * time.Second)
	observe(20)
	s := f.Status()
	if len(s.Problems) > 0 || s.Service.State != admin.ServiceWorks || s.Service.FailingSince == nil {
		t.Errorf("the service is %+v with the problems %v, want only FailingSince", s.Service, s.Problems)
	}

	f.HealthFailsSince = time.Time{}
	observe(10)
	if got := f.Uptime.downtime; got.total != 25*time.Second || got.goesOn {
		t.Errorf("the downtime is %+v, want 25 s that have ended", got)
	}
}
