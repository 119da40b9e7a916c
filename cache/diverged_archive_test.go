package cache

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/archive"
)

// A record of a slave's own would take the number of the master's next one.
func TestSlaveLogsNoNoteOfTheArchive(t *testing.T) {
	a := opened(t, func(*Config) {})
	a.mu.Lock()
	defer a.mu.Unlock()
	note := &divergedEntry{
		divergedID: divergedID{table: archive.Name, key: "remember/1h0m0s/orders"},
		value:      []byte("1 0"),
	}
	a.pendingDiverged[note.divergedID] = note
	if a.adoptPendingDiverged(); a.local.log.Last() != 0 {
		t.Errorf("the slave has logged %d records", a.local.log.Last())
	}
}
