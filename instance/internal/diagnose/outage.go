package diagnose

import (
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin/promtext"
)

// This file measures outages for the history and the metrics. They count from the first failed health check, whereas
// problems and handovers wait for failover.health.failures of them.

// downtime is the total length of the outages that an instance has observed.
type downtime struct {
	total        time.Duration
	countedUntil time.Time
	goesOn       bool // The service was down at the last observation.
}

// IsDown reports whether the service did not work at the last observation.
func (u Uptime) IsDown() bool { return u.downtime.goesOn }

// failingSince returns when the health checks began to fail, if the service has worked on this instance until the last
// observation. Otherwise it returns zero.
func (f *Facts) failingSince() time.Time {
	if f.Uptime.master != f.ID {
		return time.Time{}
	}
	return f.HealthFailsSince
}

// nextDowntime adds the observation of this snapshot, which the rest of u already includes.
func (f *Facts) nextDowntime(u Uptime) downtime {
	began := f.failingSince()
	if began.IsZero() && u.master.IsZero() && u.outages > 0 {
		began = u.since
	}

	d := u.downtime
	d.goesOn = !began.IsZero()
	if d.goesOn {
		d.total += max(0, min(f.Now.Sub(began), f.Now.Sub(d.countedUntil)))
		d.countedUntil = f.Now
	}
	return d
}

// writeOutages writes the metrics about outages.
func (f *Facts) writeOutages(m *promtext.Metrics) {
	m.OneFlag("outage",
		"1 while the service does not work, as seen from here. Only the master sees the first failed health checks.",
		f.Uptime.IsDown())
	m.Counter("outage_seconds_total",
		"Total length of the outages, each from the master's last heartbeat or the first failed health check.")
	m.Value(f.Uptime.downtime.total.Seconds())
}
