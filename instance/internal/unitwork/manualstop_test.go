package unitwork

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

func TestAdviceAboutAStopByHand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dirA, dirB := t.TempDir(), t.TempDir()
		const ofRelease060 = `{"ran":{"backup.service":"1999-01-01T00:00:00Z"}}`
		if err := os.WriteFile(filepath.Join(dirA, units.JobsFile), []byte(ofRelease060), 0o600); err != nil {
			t.Fatal(err)
		}
		start := func(dir string) *Jobs {
			synctest.Wait()
			return OpenJobs(dir, func(string) {})
		}
		stop := func(restart config.Restart) {
			u := Work{cfg: Config{Settings: &config.Settings{Name: "a"}}, jobs: start(dirA)}
			u.cfg.Settings.Workload.Restart = restart
			u.jobs.setRunning([]string{"backup.service"})
			u.stoppedByHand("web.service")
			if !u.WasStoppedByHand() {
				t.Error("the stop by hand does not count as one on purpose")
			}
		}
		expect := func(when string, want bool) {
			t.Helper()
			start(dirB).MergeManualStop(start(dirA).ManualStop())
			got := start(dirB).adviseManualStop()
			if len(got) > 0 != want || want && !strings.Contains(got[0].Fact, "web.service was stopped by hand") {
				t.Errorf("%s, the peer advises %v", when, got)
			}
		}
		stop(config.RestartAlways)
		expect("if the term goes on", false)
		stop(config.RestartOnFailure)
		expect("after the stop", true)
		if err := start(dirB).Acknowledge(); err != nil {
			t.Fatal(err)
		}
		expect("after acknowledge", false)
		time.Sleep(time.Minute)
		stop(config.RestartNo)
		expect("after another stop", true)
		time.Sleep(manualStopLasts)
		expect("a day later", false)
		if start(dirA).LastRun("backup.service").IsZero() {
			t.Error("the run that 0.6.0 has stored is lost")
		}
	})
}
