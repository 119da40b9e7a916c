package diagnose

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func withWaitingHandover(f *Facts) {
	asMaster(f)
	f.View.HandoverWaits = true
	f.View.HandoverAge = time.Second
	f.Handover = Handover{Cause: election.CauseFailback, Began: f.Now}
	f.View.Laggard = "far"
	f.Cache.Followers = append(f.Cache.Followers, cache.Follower{Name: "far", BehindBytes: 5 << 20})
}

func TestMasterThatWaitsForASlaveNamesItAndStaysReady(t *testing.T) {
	f := well()
	withWaitingHandover(f)
	s := f.Status()

	const want = `A handover waits until "far" has received the remaining 5.0 MiB of the cache.`
	if !slices.ContainsFunc(s.Advice, func(a admin.Finding) bool { return a.Summary == want }) {
		t.Errorf("the advice is %+v, want %q", s.Advice, want)
	}
	if s.Instance.Unready != "" {
		t.Errorf("the master is unready because of %v, want it ready", s.Instance.Unready.Items())
	}
}

func TestWaitingHandoverNamesItsOrderAndItsBeginning(t *testing.T) {
	for isDrained, order := range map[bool]string{false: "failback", true: "drain"} {
		f := well()
		withWaitingHandover(f)
		f.View.Drained = isDrained

		got := f.find([]check{adviseWaitingHandover})[0].Detail
		if want := "a " + order + ", and has waited since 2030-01-01T00:00:00Z."; !strings.HasSuffix(got, want) {
			t.Errorf("the detail is %q, want it to end with %q", got, want)
		}
	}
}
