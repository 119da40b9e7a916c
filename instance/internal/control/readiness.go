package control

import (
	"context"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
)

// ready reports whether a peer could take over as master at once.
func (c *Control) ready(p election.PeerView) bool {
	return p.Confirmed && p.Why == 0 && p.Age < c.cfg.Settings.Down()
}

// WatchReadiness reports to the election whenever this instance's readiness changes, until ctx ends. It also
// hands mastership over to a ready peer if a disk or address fault has lasted for a lease period.
func (c *Control) WatchReadiness(ctx context.Context) error {
	var sent heartbeat.Reasons
	since := time.Now() // last time at which this master had no reason to hand over
	async.Watch(ctx, max(c.cfg.Settings.Every(), 50*time.Millisecond), c.cfg.Election.View, func(v election.View) {
		f := c.cfg.Facts(v)
		unready := f.Unready()
		if v.State == heartbeat.StateDraining { // the work has stopped on purpose, and may be given back at once
			unready &^= heartbeat.ReasonCommand
		}
		if unready != sent {
			sent = unready
			_ = c.cfg.Election.Tell(election.Readiness{Unready: unready}) // fails only while this instance stops
		}
		switch {
		case !unready.Has(diagnose.HandOverReasons) || !c.mayGiveWay(f):
			since = time.Now()
		case time.Since(since) >= c.cfg.Settings.Down() && slices.ContainsFunc(v.Peers, c.ready):
			since = time.Now()
			why := diagnose.Explain(unready & diagnose.HandOverReasons)[0]
			_ = c.cfg.Election.Tell(election.Handover{Reason: why.Text, Cause: election.Cause(why.Code)})
		}
	})
	return nil
}

// mayGiveWay reports whether this instance is a master that may hand over without an order.
func (c *Control) mayGiveWay(f *diagnose.Facts) bool {
	v := f.View
	// A master with a failing disk cannot save its vote for a successor. If the successor needs that vote for a
	// majority, a hand-over would leave the cluster without a master.
	cannotVote := v.Unsaved || f.DiskHangs
	voteNeeded := v.Needed > 0 && v.Votes-c.cfg.Settings.Election.Votes < v.Needed
	if cannotVote && voteNeeded {
		return false
	}
	return roles.IsMaster(v.State) && v.Maintenance == 0 && c.cfg.Protocol.Features().Readiness
}
