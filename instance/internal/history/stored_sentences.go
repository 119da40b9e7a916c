package history

import (
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
)

// This file reads the facts that are stored only inside sentences of the file history.

// These are the fixed parts of the stored sentences about a gap in the heartbeats, and about a stop that took too long.
const (
	beforeGapRemedy   = "; failover.delay="
	gapNeedsRetries   = " with failover.retries=5"
	stopTimeoutRemedy = "; raise " + stopTimeoutKey
)

// parts returns what a gap's stored sentence says.
func (g storedGap) parts() diagnose.Gap {
	event, remedy, _ := strings.Cut(g.Text, beforeGapRemedy)
	return diagnose.Gap{
		Event:        "at " + g.Time.Local().Format(time.RFC3339) + " " + event,
		Delay:        g.Remedy,
		NeedsRetries: strings.Contains(remedy, gapNeedsRetries),
	}
}

// stopTimeoutEvent returns the stored sentence about a stop without its remedy.
func stopTimeoutEvent(stored string) string { return strings.TrimSuffix(stored, stopTimeoutRemedy) }
