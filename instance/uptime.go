package instance

import (
	"context"

	"github.com/interlok-ha/interlok-ha/election"
)

// watchUptime observes once per heartbeat interval whether the service works, until ctx ends.
func (n *Node) watchUptime(ctx context.Context) error {
	return n.watchElection(ctx, n.s.Every(), func(v election.View) {
		n.uptime.Store(new(n.localFacts(v).NextUptime()))
	})
}
