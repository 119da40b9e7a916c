package control

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
)

// streamOpening is the time in which the answers on a new stream prove nothing. Its first packets are small, so they
// pass even if all large ones are lost.
const streamOpening = time.Second

// WatchStreams tells the election which slaves receive data from this master's cache, until ctx ends. Their heartbeats
// do not show that during a snapshot or a large record.
func (c *Control) WatchStreams(ctx context.Context) error {
	async.Watch(ctx, time.Second, c.cfg.Election.View, func(v election.View) {
		if v.State.Reigns() {
			c.reportReceivingSlaves()
		}
	})
	return nil
}

// reportReceivingSlaves passes on the last answer of each slave that lacks data.
func (c *Control) reportReceivingSlaves() {
	for _, s := range c.cfg.Slaves() {
		lacksData := !s.InStep || s.Behind > 0
		if lacksData && s.Age-s.Silent > streamOpening {
			// This fails only while this instance stops.
			_ = c.cfg.Election.Tell(election.SlaveReceived{Peer: heartbeat.InstanceID(s.Instance), Ago: s.Silent})
		}
	}
}
