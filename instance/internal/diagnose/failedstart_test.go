package diagnose

import (
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
)

func withFailedStart(f *Facts) {
	failure := peerinfo.FailedStart{
		Time:  time.Date(2030, 1, 1, 3, 0, 0, 0, time.Local),
		Cause: "nginx.service fails too often",
	}
	f.FailedStarts = map[heartbeat.InstanceID]peerinfo.FailedStart{idB: failure}
}

func TestFailedStartIsAdviceAboutSlaves(t *testing.T) {
	f := well()
	withFailedStart(f)
	f.FailedStarts[f.ID] = f.FailedStarts[idB]
	f.FailedStarts[idM] = f.FailedStarts[idB]

	if got, want := subjectsOf(f.Status().Advice, finding.StartFailed), []string{"a", "b"}; !slices.Equal(got, want) {
		t.Errorf("the advice is about %q, want %q", got, want)
	}
	if problems := after(f, lease); len(problems) > 0 {
		t.Errorf("the problems are %v, want none", problems)
	}
}
