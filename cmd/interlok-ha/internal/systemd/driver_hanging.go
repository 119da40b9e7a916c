package systemd

import (
	"context"
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// A unit that has crashed counts as failed, or restarts, only after systemd has stopped what is left of it. That can
// take its whole TimeoutStopSec=, which is an hour or unlimited for some databases. This file limits that time.

// stopsByItself reports whether a unit is stopping although nobody has requested its stop or restart.
func (s state) stopsByItself() bool {
	return s.active == "deactivating" && s.job != "stop" && s.job != "restart"
}

// timeStop records the state of the unit, and returns for how long it has been stopping without a request.
func (c *unitHistory) timeStop(s state, now time.Time) time.Duration {
	if !s.stopsByItself() {
		c.stoppingSince = time.Time{}
		return 0
	}

	if c.stoppingSince.IsZero() {
		c.stoppingSince = now
	}
	return now.Sub(c.stoppingSince)
}

// overdueStops returns the services that have crashed, and have been stopping for longer than a planned stop may take.
// It leaves out the jobs that a trigger starts, because the service works without them.
func (d *Driver) overdueStops(ctx context.Context, members []Member, states map[string]state) (names []string) {
	if d.settings == nil {
		return nil
	}

	limit := max(d.settings.Workload.StopTimeout, pollInterval) // even the quickest stop takes a moment
	for _, m := range members {
		if !m.is(".service") || d.histories[m.Name].timeStop(states[m.Name], time.Now()) < limit {
			continue
		}

		isTriggeredJob := isTimerJob(m, members) || (m.isJob() && isOnDemand(m, members))
		if isTriggeredJob || rolesOf(members)[m.Name] == roleJob {
			continue
		}

		// A daemon that shuts down at the request of a client has no request either, but it has not failed.
		if result := serviceProperty[string](ctx, d.bus, m.Name, "Result"); result != "" && result != "success" {
			names = append(names, m.Name)
		}
	}
	return names
}

// hangingVerdict returns the state of the service after one of its units has crashed, and has not stopped within the
// timeout: the service has failed.
func hangingVerdict(unit string, timeout time.Duration) verdict {
	err := fmt.Errorf("%s has failed, and has not stopped within %v (failover.workload.stop.timeout): see %s",
		unit, timeout, shell.Plain(shell.Journalctl("-u", unit)))
	return verdict{state: units.Down, why: err.Error(), over: true, err: err}
}
