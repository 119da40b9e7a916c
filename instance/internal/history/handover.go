package history

import (
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
)

// noteHandover records the beginning of a handover. It ignores an event without a cause, because such an event only
// reports that a handover is still waiting. The caller holds the mutex.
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
