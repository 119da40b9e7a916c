package history

import (
	"fmt"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/internal/election/pauses"
)

// gapAdviceLasts is how long the status reports a gap in the heartbeats that has caused a needless restart.
const gapAdviceLasts = 24 * time.Hour

// storedGap is a gap in the heartbeats that has caused a needless restart, and that no operator has acknowledged.
type storedGap struct {
	Time   time.Time     `json:"time"`
	Text   string        `json:"text"`
	Lease  time.Duration `json:"lease"`  // the lease that was too short
	Remedy time.Duration `json:"remedy"` // the value of failover.delay that would have been long enough
}

// RecordGap records a gap in the heartbeats that has ended a term needlessly. throttled is how long a CPU limit
// throttled this process at about that time.
func (h *History) RecordGap(gap pauses.Gap, throttled time.Duration, lease pauses.Lease) {
	// With too few retries no delay helps, so the advice also proposes the default of failover.retries.
	var retries string
	if lease.Retries < pauses.MinRetries {
		lease.Retries = 5
		retries = gapNeedsRetries
	}

	g := storedGap{Time: time.Now(), Lease: h.cfg.Lease, Remedy: lease.DelayFor(gap.Length)}
	g.Text = fmt.Sprintf("a gap of %v in the heartbeats ended the term of %s: %s"+
		beforeGapRemedy+"%dms%s would have outlasted it",
		gap.Length.Round(10*time.Millisecond), gap.Master, h.causeOf(gap, throttled), g.Remedy.Milliseconds(), retries)

	h.mu.Lock()
	// Drop the earlier gaps that need no advice any more, or that the delay for this gap would cover too. So the list
	// stays short, with the worst gap first.
	h.Gaps = slices.DeleteFunc(h.Gaps, func(old storedGap) bool {
		return !h.needsAdvice(old) || old.Remedy <= g.Remedy
	})
	h.Gaps = append(h.Gaps, g)
	h.mu.Unlock()

	h.RecordChange(g.Text)
}

// causeOf describes the cause of a gap, as far as this instance can determine it. It names the machines, because the
// history is also shown on the other instances.
func (h *History) causeOf(gap pauses.Gap, throttled time.Duration) string {
	switch {
	case gap.Stalled > 0 && throttled >= gap.Length/2:
		return h.cfg.Name + " was throttled by the CPU limit of its cgroup"
	case gap.WasPaused():
		return h.cfg.Name + " was paused or overloaded"
	case gap.StalledPeer != "":
		return h.cfg.Name + " kept running, but " + gap.StalledPeer + " was paused or overloaded"
	case gap.Master == h.cfg.Name:
		return h.cfg.Name + " kept running, but was cut off from the others"
	}
	return h.cfg.Name + " kept running, but was cut off from " + gap.Master
}

// needsAdvice reports whether a gap in the heartbeats is recent, and the lease has not been raised since.
func (h *History) needsAdvice(g storedGap) bool {
	return time.Since(g.Time) < gapAdviceLasts && h.cfg.Lease <= g.Lease
}

// WorstGap describes the longest gap of the last day. It returns the zero value if there was none, or if an operator
// has since acknowledged it or raised the lease.
func (h *History) WorstGap() diagnose.Gap {
	h.mu.Lock()
	defer h.mu.Unlock()
	if i := slices.IndexFunc(h.Gaps, h.needsAdvice); i >= 0 {
		return h.Gaps[i].parts()
	}
	return diagnose.Gap{}
}
