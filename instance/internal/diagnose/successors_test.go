package diagnose

import (
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// withSlowSlaves makes a the master of the candidate b and the witness c, which are both slow.
func withSlowSlaves(f *Facts) {
	asMaster(f)
	f.View.Peers[0].Eligible = true
	f.SlowSlaves = []cache.InstanceID{cache.InstanceID(idB), cache.InstanceID(idC)}
}

const checkResult = `command "check-db": exit status 2: "connection refused"`

func withFailingCheck(f *Facts) {
	f.View.Why = announce.ReasonHealth
	f.HealthResult = checkResult
}

// subjectsOf returns the subjects of the findings with a code.
func subjectsOf(list []admin.Finding, code string) (subjects []string) {
	for _, p := range list {
		if p.Code == code {
			subjects = append(subjects, p.Of)
		}
	}
	return subjects
}

func TestSlowSlaveIsAProblemOnlyIfATakeoverNeedsIt(t *testing.T) {
	cIsInSync := func(f *Facts) {
		f.SlowSlaves = f.SlowSlaves[:1]
		f.Cache.Followers[1].InStep = true
	}

	for name, tt := range map[string]struct {
		change           func(*Facts)
		problems, advice []string
	}{
		"both are slow":          {func(*Facts) {}, []string{"b"}, []string{"c"}},
		"the witness is in sync": {cIsInSync, []string{"b"}, nil},
		"another candidate is in sync": {func(f *Facts) {
			cIsInSync(f)
			f.View.Peers[1].Eligible = true
		}, nil, []string{"b"}},
		"b is reported as unreachable": {func(f *Facts) {
			f.Lasting = []admin.Finding{{Code: admin.ProblemCacheUnreachable, Of: "b"}}
		}, []string{"b"}, []string{"c"}},
		"a is no longer master": {func(f *Facts) { f.View.State = heartbeat.StateSlave }, nil, nil},
	} {
		f := well()
		withSlowSlaves(f)
		tt.change(f)

		status := f.Status()
		if got := subjectsOf(status.Problems, admin.ProblemCacheUnreachable); !slices.Equal(got, tt.problems) {
			t.Errorf("%s: the problems are about %q, want %q", name, got, tt.problems)
		}
		if got := subjectsOf(status.Advice, adviceSlaveSlow); !slices.Equal(got, tt.advice) {
			t.Errorf("%s: the advice is about %q, want %q", name, got, tt.advice)
		}
	}
}

func TestSlaveShowsTheResultOfItsFailingHealthCheck(t *testing.T) {
	showsResult := func(f *Facts) bool {
		return slices.ContainsFunc(f.Status().Advice, func(a admin.Finding) bool {
			return a.Code == adviceHealthFails && strings.Contains(a.Text, checkResult)
		})
	}

	f := well()
	withFailingCheck(f)
	if !showsResult(f) {
		t.Errorf("the advice is %v, want the result of the check", f.Status().Advice)
	}
	if problems := after(f, lease); len(problems) > 0 {
		t.Errorf("the problems are %v, want none", problems)
	}

	f.View.Why = 0
	if showsResult(f) {
		t.Error("a failure is shown although the instance still counts as healthy")
	}
}
