package profile

import (
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin/promtext"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
)

// WriteMetrics writes what this process has counted. Prometheus itself sums the instances.
func (c *counter) WriteMetrics(m *promtext.Metrics) {
	all := map[meter.Name]liveRow{}
	c.mu.Lock()
	for name, r := range c.rows.byName {
		all[name] = *r
	}
	c.mu.Unlock()

	names := sortedNames(all)
	labels := func(n meter.Name) []string { return []string{"workflow", n.Workflow, "step", n.Step, "kind", n.Kind} }
	count := func(metric, help string, value func(totals) uint64) {
		m.Counter(metric, help+" It needs the token.")
		for _, name := range names {
			m.Count(value(all[name].lifetime), labels(name)...)
		}
	}

	count("profile_runs_total", "Attempts of a workflow or a step that have ended on this instance.",
		func(t totals) uint64 { return t.runs })
	count("profile_failures_total", "Attempts of a workflow or a step that have not succeeded.",
		func(t totals) uint64 { return t.failures })
	count("profile_duplicates_total", "Messages and effects that were skipped, because they had already ended.",
		func(t totals) uint64 { return t.duplicates })

	var bounds []float64
	for _, bound := range meter.Buckets {
		bounds = append(bounds, bound.Seconds())
	}
	m.Histogram("profile_seconds", "How long the attempts of a workflow or a step took. It needs the token.")
	for _, name := range names {
		r := all[name]
		m.Buckets(bounds, r.buckets[:], r.lifetime.time/float64(time.Second), labels(name)...)
	}
}
