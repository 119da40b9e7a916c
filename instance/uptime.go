package instance

import (
	"cmp"
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
)

// watchUptime observes once per heartbeat interval whether the service works, until ctx ends.
func (n *Node) watchUptime(ctx context.Context) error {
	return n.watchElection(ctx, n.settings.Every(), func(v election.View) {
		uptime := n.localFacts(v).NextUptime()
		n.uptime.Store(&uptime)
		n.history.RecordOutage(uptime.IsDown())
	})
}

// lastWorked returns when the service last worked before this master's term, or zero if that is unknown. If this
// instance has never seen the service work, it returns the end of the previous term from its history.
func (n *Node) lastWorked() time.Time {
	ended, began := n.history.LastGap()
	if uptime := n.uptime.Load(); uptime != nil {
		return cmp.Or(uptime.WorkedBefore(began), ended)
	}
	return ended
}
