package control

import (
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
)

// forcedOrder is a promote --force whose operator still waits. The election does not remember the order. It drops
// it if a dead master's lease has not run out yet, if the process stalls, or if the epoch cannot be saved.
type forcedOrder struct {
	c         *Control
	given     time.Time // when the operator gave the order
	told      time.Time // when the election was last told of it
	sawMaster bool      // a master has been heard since the order was given
}

func (c *Control) newForcedOrder() *forcedOrder {
	now := time.Now()
	return &forcedOrder{c: c, given: now, told: now}
}

// repeatIfDropped gives the order again if the election has dropped it, at most once in a heartbeat interval. It
// does not once a master has been heard, because the operator may have wrongly believed that one to be dead.
func (o *forcedOrder) repeatIfDropped(v election.View) {
	now := time.Now()
	if !v.Follow.Instance.IsZero() {
		o.sawMaster = o.sawMaster || v.FollowAge < now.Sub(o.given)
		return
	}
	// An order that arrives just after a claim is won would end the wait for the peers' records.
	mayWin := v.State.Reigns() || v.State == heartbeat.StateClaiming && v.NoMajority == ""
	if o.sawMaster || v.Drained || mayWin {
		return
	}
	if now.Sub(o.told) >= o.c.cfg.Settings.Every() && o.c.cfg.Protocol.Features().Voting {
		o.told = now
		// The error is ignored, because the next call of View returns it too.
		_ = o.c.cfg.Election.Tell(election.Promote{Force: true})
	}
}

// obstacle says why the order has not made this instance master, or returns "" if that is not known.
func (o *forcedOrder) obstacle(v election.View, f *diagnose.Facts) string {
	switch {
	case !v.Follow.Instance.IsZero():
		why := "there is a master, which has not handed over to this instance"
		if own := f.OwnReason(f.Why()); own != "" {
			why += ": " + own
		}
		return why
	case o.sawMaster && !v.State.Reigns():
		return "a master still worked after the order; if it is surely dead now, run the command again"
	}
	return f.OwnReason(f.Why() & (heartbeat.ReasonDrained | heartbeat.ReasonDisk)) // force overrules the other reasons
}
