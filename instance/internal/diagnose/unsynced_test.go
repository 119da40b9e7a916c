package diagnose

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// withRecoveringSlave makes a the master of b, which was reported as too slow, and is now getting closer.
func withRecoveringSlave(f *Facts) {
	withSlowSlaves(f)
	f.Unsynced = f.NextUnsynced(f.Problems())
	f.SlowSlaves = nil
}

// wantUnreachable does what the periodic search does, and checks the subjects of the problem cache-unreachable.
func wantUnreachable(t *testing.T, f *Facts, when string, want ...string) {
	t.Helper()
	problems := f.Problems()
	f.Unsynced = f.NextUnsynced(problems)
	if got := subjectsOf(problems, admin.ProblemCacheUnreachable); !slices.Equal(got, want) {
		t.Errorf("%s the problem is about %q, want %q", when, got, want)
	}
}

func TestCacheUnreachableLastsOnTheMasterUntilTheSlaveIsInSync(t *testing.T) {
	f := well()
	withRecoveringSlave(f)
	wantUnreachable(t, f, "while b gets closer", "b")

	f.Lasting = []admin.Finding{{Code: admin.ProblemCacheUnreachable, Of: "b"}}
	wantUnreachable(t, f, "while b is cut off", "b")

	f.Lasting = nil
	f.View.Peers[0].Age = lease
	wantUnreachable(t, f, "while b restarts")

	f.View.Peers[0].Age = 0
	wantUnreachable(t, f, "after its restart", "b")

	f.Cache.Followers[0].InStep = true
	wantUnreachable(t, f, "once b is in sync")

	f.Cache.Followers[0].InStep = false
	wantUnreachable(t, f, "after a later burst")
}

func TestCacheUnreachableLastsOnASlave(t *testing.T) {
	for when, end := range map[string]func(*Facts){
		"once it is in sync":   func(f *Facts) { f.Cache.Following.InStep = true },
		"under another master": func(f *Facts) { f.View.Follow.Instance = idB },
	} {
		f := well()
		f.Cache.Following.InStep = false
		f.Unsynced = f.NextUnsynced([]admin.Finding{{Code: admin.ProblemCacheUnreachable}})
		wantUnreachable(t, f, "while it copies", "")

		end(f)
		wantUnreachable(t, f, when)
	}
}

func TestCacheUnreachableEndsOnceAnotherCandidateIsInSync(t *testing.T) {
	f := well()
	withRecoveringSlave(f)
	f.SlowSlaves = []cache.InstanceID{cache.InstanceID(idB)}
	f.Cache.Followers[1].InStep = true

	f.View.Peers[1].Eligible = false
	wantUnreachable(t, f, "while only a witness is in sync", "b")

	f.View.Peers[1].Eligible = true
	wantUnreachable(t, f, "once the candidate c is in sync")
	if got := subjectsOf(f.Status().Advice, adviceSlaveSlow); !slices.Equal(got, []string{"b"}) {
		t.Errorf("the advice slave-slow is about %q, want b", got)
	}
}
