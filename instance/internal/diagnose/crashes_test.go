package diagnose

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

func reportsCrashes(f *Facts) bool {
	return hasKey(f.Problems(), admin.Finding{Code: admin.ProblemFlapping, Of: "service"})
}

// crash makes the work exit with the given result. The restart is too quick to be observed.
func crash(f *Facts, result string) {
	f.Work = &admin.Workload{State: "running", Restarts: f.Work.Restarts + 1, LastExit: &admin.Exit{Result: result}}
	f.ExitedCleanly = result == "exited, code 0"
}

func TestSlowCrashLoop(t *testing.T) {
	const failed, clean = "exited, code 1", "exited, code 0"
	for _, tt := range []struct {
		gaps    []time.Duration // seconds of work after each crash
		result  string
		restart config.Restart
		want    bool
	}{
		{[]time.Duration{15, 15, 15, 15}, failed, config.RestartOnFailure, true},
		{[]time.Duration{16, 16, 60, 90, 15}, failed, config.RestartAlways, true},
		{[]time.Duration{30, 30, 30}, clean, config.RestartOnFailure, true}, // as in maintenance
		{[]time.Duration{30, 30, 30}, clean, config.RestartAlways, false},
		{[]time.Duration{30, 30}, failed, config.RestartOnFailure, false},
		{[]time.Duration{30, 200, 30, 30}, failed, config.RestartOnFailure, false},
	} {
		f := well()
		asMaster(f)
		f.Settings.Workload.Restart, f.Work = tt.restart, &admin.Workload{State: "running"}
		for i, gap := range tt.gaps {
			crash(f, tt.result)
			watch(f, gap*time.Second)
			want := tt.want && i+1 >= loopCrashes
			if reportsCrashes(f) != want || f.Service().Has(announce.ServiceCrashes) != want {
				t.Errorf("%+v: after crash %d the problems are %v", tt, i+1, f.Problems())
			}
		}
		if watch(f, maxCrashGap); reportsCrashes(f) {
			t.Errorf("%+v: the problem does not end", tt)
		}
	}
}

// A slave reports the master's crash loop. As the next master it reports it again from its first crash on.
func TestCrashLoopMoves(t *testing.T) {
	f := well()
	f.Work, f.View.Peers[0].Service = &admin.Workload{State: "running"}, announce.ServiceCrashes
	watch(f, 0)
	asSlave := reportsCrashes(f)
	asMaster(f)
	watch(f, 15*time.Second)
	before := reportsCrashes(f)
	crash(f, "exited, code 1")
	if watch(f, 15*time.Second); !asSlave || before || !reportsCrashes(f) {
		t.Errorf("as slave: %v, as master: %v, after a crash: %v", asSlave, before, reportsCrashes(f))
	}
}
