package diagnose

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// withUnsyncedPreferred makes the instance a the master. A failback to the preferred instance b has been due for an
// hour, but b is not in sync.
func withUnsyncedPreferred(f *Facts) {
	asMaster(f)
	f.Settings.Failback = time.Minute
	f.RoleSince = f.Now.Add(-time.Hour)
	f.View.Peers[0].Set = 1
	f.View.Peers[0].Known = time.Hour
}

func TestFailbackThatWaitsForTheCacheIsReported(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Facts)
		want   bool
	}{
		"it is due":                    {func(*Facts) {}, true},
		"the copy is in sync":          {func(f *Facts) { f.Cache.Followers[0].InStep = true }, false},
		"failback is off":              {func(f *Facts) { f.Settings.Failback = 0 }, false},
		"the machine has just started": {func(f *Facts) { f.View.Peers[0].Known = time.Second }, false},
		"the term has just begun":      {func(f *Facts) { f.RoleSince = f.Now }, false},
		"the machine is drained":       {func(f *Facts) { f.View.Peers[0].Why = announce.ReasonDrained }, false},
		"the machine is silent":        {func(f *Facts) { f.View.Peers[0].Age = lease }, false},
	} {
		f := well()
		withUnsyncedPreferred(f)
		c.change(f)

		if got := hasKey(f.Status().Advice, admin.Finding{Code: admin.AdviceFailbackWaits, Of: "b"}); got != c.want {
			t.Errorf("if %s, failback-waits is advised: %v, want %v", name, got, c.want)
		}
	}
}
