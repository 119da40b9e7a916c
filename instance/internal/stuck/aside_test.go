package stuck

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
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
		m := Message{InFlight: true, Runs: true}
		m.State = ledger.StateInFlight
		m.Delivered = true
		m.Resumed = true
		m.Attempts = 5
		m.Effects = []ledger.Effect{{Name: ledger.CheckpointName, ID: ledger.CheckpointID("post")}}
		m.Began = now.Add(-time.Hour).UnixMilli()
		m.Since = now.Add(-lastPart).UnixMilli()
		m.Age = min(lastPart, time.Hour)

		if got, _ := m.stallCase(now); got != want {
			t.Errorf("%v after its last part, the file %q, want %q", lastPart, got, want)
		}
	}
}
