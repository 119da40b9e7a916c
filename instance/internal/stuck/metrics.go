package stuck

import (
	"maps"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin/promtext"
)

// HalfDone counts messages of a workflow that have completed some of their work, and that nobody works on.
type HalfDone struct {
	Workflow string
	Count    int
	// Since is the last change of the oldest one.
	Since time.Time
}

// isHalfDone reports whether [HalfDone] counts the messages of this case.
func (c Case) isHalfDone() bool {
	return slices.Contains([]Case{halfDone, partlyDone, undoneInFlight, dropped, undoneDropped}, c)
}

// WriteMetrics writes the number of each workflow's half-done messages, and the age of its oldest one.
func (f Findings) WriteMetrics(m *promtext.Metrics, now time.Time) {
	counts := map[string]int{}
	ages := map[string]time.Duration{}
	for _, h := range f.HalfDone {
		counts[h.Workflow] += h.Count
		ages[h.Workflow] = max(ages[h.Workflow], now.Sub(h.Since))
	}
	workflows := slices.Sorted(maps.Keys(counts))

	m.Gauge("half_done_messages",
		"Half-done messages that nobody works on, for each workflow that has any, on the master. It needs the token.")
	for _, name := range workflows {
		m.Value(float64(counts[name]), "workflow", name)
	}

	m.Gauge("half_done_oldest_seconds",
		"Time since the last change of a workflow's oldest half-done message. It needs the token.")
	for _, name := range workflows {
		m.Value(ages[name].Seconds(), "workflow", name)
	}
}
