package diagnose

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	examples "github.com/interlok-ha/interlok-ha/test/findings"
)

func withCopyingSuccessor(f *Facts) {
	f.View.Peers[0].State = heartbeat.StateOpening
	f.View.Peers[0].Log.N = 10
	f.View.Peers[1].Log.N = 45
	f.Cache.Following.Connected = false
}

func TestOnlyAlarmAboutACopyingSuccessorHasItsProgress(t *testing.T) {
	for want, change := range map[string]func(*Facts){
		"lacks 35 of the writes that b has": func(*Facts) {},
		"waits for the latest writes":       func(f *Facts) { f.View.Peers[1].Age = lease },
		"needs all entries":                 func(f *Facts) { f.View.Peers[0].Why = announce.ReasonCopying },
		"received 20 of about 80 entries": func(f *Facts) {
			alone(f)
			f.View.State = heartbeat.StateOpening
			f.Copy = cache.CopyProgress{Copying: true, Taken: 20, Entries: 80}
		},
	} {
		f := well()
		withCopyingSuccessor(f)
		change(f)

		if got := after(f, lease); len(got) != 1 || !strings.Contains(examples.Whole(got[0]), want) {
			t.Errorf("the problems are %+v, want only one that says %q", got, want)
		}
		if f.Status().Service.Successor == "" {
			t.Errorf("the status that says %q names no successor", want)
		}
	}
}

// A script may force a promotion when it sees no-master, so a slave that follows a successor must not report that.
func TestAlarmsKeepTheirCodesWhileASuccessorCopies(t *testing.T) {
	slave := well()
	withCopyingSuccessor(slave)

	successor := well()
	alone(successor)
	successor.View.State = heartbeat.StateOpening

	for want, f := range map[string]*Facts{admin.ProblemCacheUnreachable: slave, admin.ProblemNoMaster: successor} {
		if got := after(f, lease); len(got) != 1 || got[0].Code != want {
			t.Errorf("the problems are %+v, want only %s", got, want)
		}
	}
}
