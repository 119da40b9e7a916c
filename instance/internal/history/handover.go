package history

import (
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
)

// noteHandover remembers the beginning of a handover. An event without a cause only reports that the handover waits.
// The caller holds the mutex.
func (h *History) noteHandover(e election.Event, happened time.Time) {
	if e.Cause != "" {
		h.handover = diagnose.Handover{Cause: e.Cause, Began: happened}
	}
}

// LastHandover describes the last handover that this process has begun as master.
func (h *History) LastHandover() diagnose.Handover {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.handover
}
