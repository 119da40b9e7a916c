package diagnose

import (
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
)

func withWaitingHandover(f *Facts) {
	asMaster(f)
	f.View.HandoverWaits = true
	f.View.HandoverAge = time.Second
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
