package stuck

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// The file is in its fifth attempt, which began an hour ago.
func TestFileThatAdvancesNeitherHangsNorFails(t *testing.T) {
	now := time.Now()
	for lastPart, want := range map[time.Duration]Case{
		time.Second:      none,
		14 * time.Minute: none,
		16 * time.Minute: hangs,
		2 * time.Hour:    fails,
	} {
		m := messageAt("day.csv", record.StageActive)
		m.Runs = true
		m.Resumed = true
		m.Attempts = 5
		m.Checkpoints = []*record.Checkpoint{{Name: "post"}}
		m.Began = now.Add(-time.Hour).UnixMilli()
		m.Since = now.Add(-lastPart).UnixMilli()
		m.Age = min(lastPart, time.Hour)

		if got, _ := m.stallCase(now); got != want {
			t.Errorf("%v after its last part, the file %q, want %q", lastPart, got, want)
		}
	}
}
