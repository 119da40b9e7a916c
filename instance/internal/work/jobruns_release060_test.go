package work

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/units"
)

func TestRunsOfJobsAreStoredAsInRelease060(t *testing.T) {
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
		t.Errorf("0.6.0 would not find the run in %s", b)
	}
}
