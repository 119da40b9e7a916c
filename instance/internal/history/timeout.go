package history

import (
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
)

const stopTimeoutKey = "failover.workload.stop.timeout"

// RecordStopTimeout records that the service did not stop in time, and was then "killed" or "cancelled".
func (h *History) RecordStopTimeout(how string, after time.Duration) {
	text := fmt.Sprintf("the service was %s because it had not stopped after %v", how, after) + stopTimeoutRemedy
	h.mu.Lock()
	h.TimedOut = "at " + time.Now().Format(time.RFC3339) + " " + text
	h.mu.Unlock()
	h.RecordChange(text)
}

// StopTimeout returns a clause about the last stop that took too long. It returns "" if there was none, or if an
// operator has since acknowledged it or changed the timeout.
func (h *History) StopTimeout() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return stopTimeoutEvent(h.TimedOut)
}

// Acknowledge clears the results of StopTimeout, WorstGap and FailedStart.
func (h *History) Acknowledge() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.TimedOut = ""
	h.Gaps = nil
	h.Failure = peerinfo.FailedStart{}
	h.queueSave()
}
