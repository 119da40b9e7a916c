package control

import (
	"context"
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
	looked    time.Time // when repeatIfDropped last ran
	next      time.Time // the order is not repeated before this time
	sawMaster bool      // a master has been heard since the order was given, or may have been missed in a stall
}

func (c *Control) newForcedOrder() *forcedOrder {
	now := time.Now()
	return &forcedOrder{c: c, given: now, looked: now, next: now.Add(c.cfg.Settings.Every())}
}

// repeatIfDropped gives the order again if the election has dropped it, at most once in a heartbeat interval. It
// does not once a master has been heard, because the operator may have wrongly believed that one to be dead.
func (o *forcedOrder) repeatIfDropped(ctx context.Context, v election.View) {
	now, every := time.Now(), o.c.cfg.Settings.Every()
	if now.Sub(o.looked) > every {
		// After a stall it takes a moment to learn that the operator has given up, or that there is a new master.
		o.next = now.Add(every)
	}
	o.looked = now
	if !v.Follow.Instance.IsZero() {
		o.sawMaster = o.sawMaster || v.FollowAge < now.Sub(o.given)
		return
	}
	// An order that arrives just after a claim is won would end the wait for the peers' records.
	mayWin := v.State.Reigns() || v.State == heartbeat.StateClaiming && v.NoMajority == ""
	if o.sawMaster || v.Drained || mayWin {
		return
	}
	if ctx.Err() == nil && !now.Before(o.next) && o.c.cfg.Protocol.Features().Voting {
		o.next = now.Add(every)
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
		return "a master may have worked after the order; if it is surely dead now, run the command again"
	}
	return f.OwnReason(f.Why() & (heartbeat.ReasonDrained | heartbeat.ReasonDisk)) // force overrules the other reasons
}
