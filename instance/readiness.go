package instance

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
)

// ready reports whether a peer could take over as master at once.
func (n *Node) ready(p election.PeerView) bool {
	return p.Confirmed && p.Why == 0 && p.Age < n.s.Down()
}

// watchReadiness reports to the election whenever this instance's readiness changes. It also hands mastership
// over to a ready peer if a disk or address fault has lasted for a lease period.
func (n *Node) watchReadiness(ctx context.Context) error {
	var sent heartbeat.Reasons
	since := time.Now() // last time at which this master had no reason to hand over
	return n.watchElection(ctx, max(n.s.Every(), 50*time.Millisecond), func(v election.View) {
		now := n.localFacts(v).Unready()
		// A master with a failing disk cannot save its vote for a successor. If the successor needs that vote
		// for a majority, do not hand over: the cluster would be left without a master.
		needed := (v.Unsaved || n.machine.hangs.Load()) && v.Needed > 0 && v.Votes-n.s.Election.Votes < v.Needed
		if now != sent {
			sent = now
			_ = n.manager.Tell(election.Readiness{Unready: now}) // fails only while this instance stops
		}
		switch {
		case !now.Has(diagnose.HandOverReasons) || !roles.IsMaster(v.State) || v.Maintenance > 0 || n.positions() || needed:
			since = time.Now()
		case time.Since(since) >= n.s.Down() && slices.ContainsFunc(v.Peers, n.ready):
			since = time.Now()
			why := diagnose.Explain(now & diagnose.HandOverReasons)[0]
			_ = n.manager.Tell(election.Handover{Reason: why.Text, Cause: election.Cause(why.Code)})
		}
	})
}

// failBack hands mastership back to the preferred instance (failover.slave.position = 1) once that instance
// has been ready for the duration set in failover.failback. The result is the start time of this wait, or
// zero if there is no wait. The caller passes it to the next call.
func (n *Node) failBack(v election.View, since time.Time) time.Time {
	preferred := roles.FindPeer(v, func(p election.PeerView) bool { return p.Set == 1 && n.ready(p) })
	if n.s.Failback == 0 || !roles.IsMaster(v.State) || n.s.Election.Position == 1 || v.Maintenance > 0 || preferred.Set == 0 {
		return time.Time{}
	}
	if since.IsZero() || time.Since(since) < n.s.Failback {
		return cmp.Or(since, time.Now())
	}
	// The wait starts again now, so that a failed hand-over is not retried at once.
	_ = n.manager.Tell(election.Handover{To: preferred.ID, Reason: "the preferred machine is ready", Cause: election.CauseFailback}) // fails only while this instance stops
	return time.Now()
}
