package diagnose

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	examples "github.com/interlok-ha/interlok-ha/test/findings"
)

func TestAdviceOnAClosedPort(t *testing.T) {
	port := netip.MustParseAddrPort("10.0.0.2:2711")
	for _, c := range []struct {
		name   string
		closed heartbeat.InstanceID
		change func(*Facts)
		want   string
	}{
		{"a slave", idB, func(*Facts) {}, `"b" at 10.0.0.2:2711`},
		{"a machine that is down", idB, func(f *Facts) { f.View.Peers[1].Age = lease }, ""},
		{"a machine that receives nothing", idB, func(f *Facts) { f.View.Peers[1].Confirmed = false }, ""},
		{"a master whose old stream works", idM, func(*Facts) {}, `"m" at 10.0.0.2:2711`},
		{"a master that is a problem already", idM, func(f *Facts) {
			f.Lasting = []admin.Finding{{Code: admin.ProblemCacheUnreachable}}
		}, ""},
	} {
		f := well()
		f.ClosedPorts = map[heartbeat.InstanceID]netip.AddrPort{c.closed: port}
		c.change(f)
		got := textOfCode(f.Status().Advice, admin.AdvicePortClosed)
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: the advice is %q", c.name, got)
		}
	}
}

func textOfCode(all []admin.Finding, code string) string {
	if i := slices.IndexFunc(all, func(f admin.Finding) bool { return f.Code == code }); i >= 0 {
		return examples.Whole(all[i])
	}
	return ""
}

func TestStalledMasterNamesItsPort(t *testing.T) {
	for _, reached := range []bool{true, false} {
		f := well()
		asMaster(f)
		f.Cache.Addr, f.Cache.Stalled = netip.MustParseAddrPort("10.0.0.2:2711"), lease
		if !reached {
			f.Cache.Followers = nil
		}
		got := textOfCode(f.Problems(), admin.ProblemCommit)
		if got == "" || strings.Contains(got, ":2711") == reached {
			t.Errorf("slaves are connected: %v; the problem is %q", reached, got)
		}
	}
}

func TestSlaveWithoutAStreamDescribesItsCopy(t *testing.T) {
	for _, c := range []struct{ through, stuck, want string }{
		{"b", "", "copies from b"},
		{"", "it needs a snapshot", "because it needs a snapshot"},
	} {
		f := well()
		stream := &f.Cache.Following
		stream.Connected, stream.Through, stream.Stuck = false, c.through, c.stuck
		got := textOfCode(f.find(ElectionChecks.transient), admin.ProblemCacheUnreachable)
		from := f.Status().Cache.Copy
		if !strings.Contains(got, c.want) || from.Through != c.through || from.Stuck != c.stuck {
			t.Errorf("the problem is %q, and the copy %+v", got, from)
		}
	}
}

func TestCopySaysForHowLongNoRecordHasArrived(t *testing.T) {
	for unchanged, want := range map[time.Duration]int64{time.Second: 0, 40 * time.Second: 40_000} {
		f := well()
		stream := &f.Cache.Following
		stream.Connected, stream.Through, stream.Unchanged = false, "b", unchanged
		if got := f.Status().Cache.Copy.UnchangedMs; got != want {
			t.Errorf("after %v the status has %d ms, want %d", unchanged, got, want)
		}
	}
}

func TestUnreachableCacheNamesTheMTUAndSwitchover(t *testing.T) {
	slave := well()
	slave.Cache.Following.Connected = false

	master := well()
	asMaster(master)
	master.Cache.Followers = nil
	master.Cache.Stalled = lease

	for where, got := range map[string]string{
		"slave":          textOfCode(slave.find(ElectionChecks.transient), admin.ProblemCacheUnreachable),
		"master":         textOfCode(master.find(ElectionChecks.transient), admin.ProblemCacheUnreachable),
		"stalled master": textOfCode(master.Problems(), admin.ProblemCommit),
	} {
		// Only the master knows that no slave reaches it.
		if !strings.Contains(got, "MTU") || strings.Contains(got, "interlok-ha switchover") != (where != "slave") {
			t.Errorf("the problem of the %s is %q, want the MTU in it, and on the master a switchover", where, got)
		}
	}
}

// A lease can be shorter than the time between two pings of an idle stream.
func TestSlaveWithoutACopyMayBeSilentForALease(t *testing.T) {
	for _, noCopy := range []bool{false, true} {
		f := well()
		asMaster(f)
		slave := f.View.Peers[0]
		f.Cache.Followers = []cache.Follower{{Instance: cache.InstanceID(slave.ID), NoCopy: noCopy, Silent: lease}}

		got := subjectsOf(f.find(ElectionChecks.transient), admin.ProblemCacheUnreachable)
		if slices.Contains(got, slave.Name) == noCopy {
			t.Errorf("with NoCopy = %v, these cannot reach the cache: %q", noCopy, got)
		}
	}
}

// After the first term, the machine of init may lack entries, or the service may run on a machine that is cut off.
func TestUnresolvedNamesAdviseForceOnlyBeforeTheFirstTerm(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*Facts)
		want   bool
	}{
		"init has just run":                    {func(*Facts) {}, true},
		"the instance knows of a term":         {func(f *Facts) { f.View.Founded = true }, false},
		"the machine joined a running cluster": {func(f *Facts) { f.Settings.Founded = true }, false},
		"init has not made the cluster":        {func(f *Facts) { f.Settings.ClusterID = "" }, false},
	} {
		f := well()
		f.Settings.ClusterID = "id"
		f.View.Agreed = false
		f.Unresolved = []string{"x"}
		tt.change(f)

		got := textOfCode(f.find([]check{unresolved}), admin.ProblemUnresolved)
		if !strings.Contains(got, "/etc/hosts") || strings.Contains(got, "promote --force") != tt.want {
			t.Errorf("%s: the problem is %q; want /etc/hosts in it, and promote --force: %v", name, got, tt.want)
		}
	}
}
