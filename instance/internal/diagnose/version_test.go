package diagnose

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

func TestUnsupportedPeerIsOneProblemFromTheStart(t *testing.T) {
	for want, levels := range map[string]release.Levels{
		"too old": {Level: release.OldestLevel - 1},
		"too new": {Level: release.Level + 2, Oldest: release.Level + 1},
	} {
		for _, age := range []time.Duration{0, versionGraceTime} {
			f := well()
			f.View.Peers[1].Levels = levels
			f.About = map[heartbeat.InstanceID]string{idB: About("9.9.9", "")}

			isOther := func(p admin.Finding) bool { return p.Code != admin.ProblemVersion }
			got := slices.DeleteFunc(after(f, age), isOther)
			if len(got) != 1 || got[0].Of != "b" || !strings.Contains(got[0].Text, want) {
				t.Errorf("problems after %v = %+v, want one that calls b %s", age, got, want)
			}
		}
	}
}

func TestPeerOfTheOldestAcceptedLevelIsNoProblemAtFirst(t *testing.T) {
	f := well()
	f.View.Peers[1].Levels = release.Levels{Level: release.OldestLevel}
	if got := after(f, time.Hour); len(got) > 0 {
		t.Errorf("problems = %+v, want none", got)
	}
}

// withUnsupportedPeers makes the master too new for this instance, and the other slave too old.
func withUnsupportedPeers(f *Facts) {
	f.View.Peers[0].Levels = release.Levels{Level: release.Level + 2, Oldest: release.Level + 1}
	f.View.Peers[1].Levels = release.Levels{Level: release.OldestLevel - 1}
}
