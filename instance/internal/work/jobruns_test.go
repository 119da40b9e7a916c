package work

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/units"
)

func TestRunsOfJobsOutlastARestartAndReachAPeer(t *testing.T) {
	open := func(dir string) *Jobs { return OpenJobs(dir, func(string) {}) }
	dir, began := t.TempDir(), time.Now().Add(-time.Hour)
	file := filepath.Join(dir, units.JobsFile)
	if err := os.WriteFile(file, []byte(`{"cut":["old.service"]}`), 0o600); err != nil { // as 0.5.0 writes it
		t.Fatal(err)
	}
	j := open(dir)
	j.RecordRun("a.service", began)
	<-j.disk.Post(func() {})

	peer := open(t.TempDir())
	peer.MergeRuns(open(dir).OwnRuns())
	peer.MergeRuns(map[string]time.Time{"a.service": began.Add(-time.Hour)})
	peer.MergeRuns(map[string]time.Time{"a.service": began.AddDate(1, 0, 0)})
	if got := peer.LastRun("a.service"); !got.Equal(began) {
		t.Errorf("the last run began at %v, want %v", got, began)
	}

	var release050 struct{ Running, Cut []string }
	if b, _ := os.ReadFile(file); json.Unmarshal(b, &release050) != nil || len(release050.Cut) != 1 {
		t.Errorf("0.5.0 would read %+v from %s", release050, b)
	}
}
