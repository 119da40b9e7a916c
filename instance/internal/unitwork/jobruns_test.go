package unitwork

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

func TestRunsOfJobsOutlastARestartAndReachAPeer(t *testing.T) {
	open := func(dir string) *Jobs { return OpenJobs(dir, func(string) {}) }
	dir, began := t.TempDir(), time.Now().Add(-time.Hour)
	file := filepath.Join(dir, units.JobsFile)
	if err := os.WriteFile(file, []byte(`{"cut":["old.service"]}`), 0o600); err != nil {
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

	var stored struct{ Running, Cut []string }
	if b, _ := os.ReadFile(file); json.Unmarshal(b, &stored) != nil || len(stored.Cut) != 1 {
		t.Errorf("the file is %s, want it to keep the job that was cut off", b)
	}
}

func TestRunsOfJobsKeepTheirStoredFormat(t *testing.T) {
	dir, began := t.TempDir(), time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)
	file := filepath.Join(dir, units.JobsFile)
	if err := os.WriteFile(file, []byte(`{"ran":{"a.service":"2020-01-02T03:04:05Z"}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	j := OpenJobs(dir, func(string) {})
	if got := j.LastRun("a.service"); !got.Equal(began) {
		t.Errorf("the last run began at %v, want %v", got, began)
	}
	j.RecordRun("a.service", began.AddDate(1, 0, 0))
	<-j.disk.Post(func() {})
	if b, _ := os.ReadFile(file); !strings.Contains(string(b), `"ran":{"a.service":"2021-01-02T03:04:05Z"}`) {
		t.Errorf("the file is %s, want the new run in the field ran", b)
	}
}
