package control

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// A switchover, and the drain of a master, succeed only when they have seen the service work on the successor for
// steadyTime, and that machine still answers. See PROTOCOL.md §6.6.

const (
	// steadyTime is how long the service has to work on the successor. A service that fails at its start also runs for
	// a moment.
	steadyTime = 5 * time.Second
	// startAllowance is how long an order waits for that after the end of the former master's term. It is longer than
	// the time that systemd or Interlok allows a service for its start, including restarts.
	startAllowance = 10 * time.Minute
	// causeWait is how long a failed order waits for the successor to report why it has failed.
	causeWait = 3 * time.Second
)

// serviceWatch checks that the service starts on a successor after a handover.
type serviceWatch struct {
	*Control

	// peers returns the part of a view that concerns the order. It lists the instances that may run the service.
	peers func(election.View) election.View
	// successors has the names of the instances whose fates explain a failure.
	successors []string
	// earlierFailures has the failed start that each peer had reported before the order. The key is the peer's name,
	// because its id changes at a restart. A peer from which no report had arrived has no entry.
	earlierFailures map[string]peerinfo.FailedStart

	// term is the master's term in which the service has worked since worksSince. It is zero while the service is down.
	term       masterTerm
	worksSince time.Time
	// steadyAt is when the service was found to have worked for steadyTime, or zero.
	steadyAt time.Time
}

// masterTerm identifies a term of a successor.
type masterTerm struct {
	master heartbeat.InstanceID
	epoch  uint64
}

// peerReports has the reports of the peers by their ids.
type peerReports = map[heartbeat.InstanceID]peerinfo.Report

// newServiceWatch notes the failed starts that the instances in the view v have reported. Call it before the order.
func (c *Control) newServiceWatch(v election.View) *serviceWatch {
	w := &serviceWatch{Control: c, earlierFailures: map[string]peerinfo.FailedStart{}}
	w.peers = func(v election.View) election.View { return v }

	reports := c.cfg.Reports()
	for _, p := range v.Peers {
		if report, isKnown := reports[p.ID]; isKnown {
			w.earlierFailures[p.Name] = report.FailedStart
		}
	}
	return w
}

// await waits until the service has worked on a successor for steadyTime, and reports whether it has. It ends early if
// no successor is left that can run the service, or if isOvertaken returns true. It also returns the last view. After
// startAllowance, or when ctx has ended, the error wraps that of the context.
func (w *serviceWatch) await(
	ctx context.Context, isOvertaken func(election.View) bool,
) (last election.View, isProved bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, startAllowance)
	defer cancel()

	hadSuccessorAt := time.Now()
	err = w.waitFor(ctx, "", func(v election.View) bool {
		last = w.peers(v)
		isProved = w.observe(ctx, last)
		if w.hasCandidate(last, w.cfg.Reports()) {
			hadSuccessorAt = time.Now()
		}
		return isProved || isOvertaken(v) || time.Since(hadSuccessorAt) >= w.patienceBeforeUndo(v)
	})
	return last, isProved, cmp.Or(ctx.Err(), err)
}

// observe notes whether the service works in the view v. It reports whether the service has worked for steadyTime, and
// a heartbeat of its master has arrived since.
func (w *serviceWatch) observe(ctx context.Context, v election.View) bool {
	master := roles.Followed(v)
	term := masterTerm{}
	if w.runsService(master) {
		term = masterTerm{master.ID, master.Epoch}
	}

	if term != w.term {
		w.term = term
		w.worksSince = time.Now()
		w.steadyAt = time.Time{}
	}

	switch {
	case term == masterTerm{} || time.Since(w.worksSince) < steadyTime:
		return false
	case !w.steadyAt.IsZero():
		return master.Age < time.Since(w.steadyAt)
	}

	// A crash and the restart can fit between two heartbeats, so only the master knows of them.
	if worked, isKnown := w.askMaster(ctx, master); isKnown && worked < steadyTime {
		w.worksSince = time.Now().Add(-worked)
	} else {
		w.steadyAt = time.Now()
	}
	return false
}

// askMaster requests from the master for how long its service has worked, if the protocol permits that.
func (w *serviceWatch) askMaster(ctx context.Context, master election.PeerView) (_ time.Duration, isKnown bool) {
	if !w.cfg.Protocol.Features().Readiness {
		return 0, false
	}
	return w.cfg.WorksFor(ctx, master)
}

// runsService reports whether the last heartbeat of the peer p shows a master whose service works, or that has none.
func (w *serviceWatch) runsService(p election.PeerView) bool {
	isDown := p.Why.Has(diagnose.NotWorking | announce.ReasonAddress)
	return p.State == heartbeat.StateMaster && w.mayBeMaster(p) && !isDown
}

// mayBeMaster reports whether the peer p is master or may become master, apart from a pause of its process.
func (w *serviceWatch) mayBeMaster(p election.PeerView) bool {
	return w.cfg.Protocol.Serves(p) || p.Why&announce.Barring == announce.ReasonLate
}

// lateError returns the error of a wait whose time is over. v is the last view.
func (w *serviceWatch) lateError(v election.View, hint string) error {
	detail := "the service was not seen to work on the successor for " + steadyTime.String() + " in time"
	if master := roles.Followed(v); master.Why != 0 {
		detail += ": " + w.describeFate(master.Name, master, nil)
	}
	return apierror.New(admin.KindTimeout, detail, hint)
}

// hasCandidate reports whether another instance runs the service, or may yet do so.
func (w *serviceWatch) hasCandidate(v election.View, reports peerReports) bool {
	isMasterKnownOnlyToPeers := !v.Follow.Instance.IsZero() && roles.Followed(v).ID.IsZero()
	return isMasterKnownOnlyToPeers ||
		slices.ContainsFunc(v.Peers, func(p election.PeerView) bool { return w.canRun(v, p, reports) })
}

// canRun reports whether the peer p runs the service, or may yet do so.
func (w *serviceWatch) canRun(v election.View, p election.PeerView, reports peerReports) bool {
	isAlive := p.Age < w.cfg.Settings.Down() || p.ID == v.Follow.Instance
	return isAlive && w.mayBeMaster(p) && w.newFailure(p, reports) == ""
}

// newFailure returns the cause if the service has failed to start on the peer p since the order, or "".
// p.Eligible does not reveal such a failure: the peer's process may exit because of the failure, and is eligible again
// once it has been restarted.
func (w *serviceWatch) newFailure(p election.PeerView, reports peerReports) string {
	earlier, isKnown := w.earlierFailures[p.Name]
	failure := reports[p.ID].FailedStart
	if !isKnown || failure.Time.Equal(earlier.Time) {
		return ""
	}
	return failure.Cause
}

// describeFates says what has become of each successor. The text begins with a colon, unless it is empty.
func (w *serviceWatch) describeFates(ctx context.Context) (text string, areAllDrained bool) {
	ctx, cancel := context.WithTimeout(ctx, causeWait)
	defer cancel()

	var v election.View
	var reports peerReports
	mayReportFailure := func(p election.PeerView) bool {
		hasGivenUp := p.Why.Has(announce.ReasonPaused | announce.ReasonHealth)
		return hasGivenUp && slices.Contains(w.successors, p.Name) && w.newFailure(p, reports) == ""
	}
	async.Poll(ctx, causeWait/30, func() bool {
		// If View fails, v lists no peers. That only makes the text of the returned error less exact, so ignore the
		// failure.
		v, _ = w.cfg.Election.View()
		v = w.peers(v)
		reports = w.cfg.Reports()
		return !slices.ContainsFunc(v.Peers, mayReportFailure)
	})

	separator := ": "
	areAllDrained = true
	for _, name := range w.successors {
		isLive := func(p election.PeerView) bool { return p.Name == name && p.Age < w.cfg.Settings.Down() }
		p := roles.FindPeer(v, isLive)
		areAllDrained = areAllDrained && p.Why.Has(announce.ReasonDrained)
		text += separator + w.describeFate(name, p, reports)
		separator = "; "
	}
	return text, areAllDrained
}

// describeFate says why the successor with the given name cannot run the service. p is zero if that peer is silent.
func (w *serviceWatch) describeFate(name string, p election.PeerView, reports peerReports) string {
	switch cause := w.newFailure(p, reports); {
	case p.ID.IsZero():
		return name + " has stopped or fallen silent"
	case cause != "":
		return "the service has failed to start on " + name + " (" + escape.Text(cause, "") + ")"
	case p.Why != 0 && roles.IsMaster(p.State):
		return name + " is master, but " + diagnose.PeerReason(p)
	case p.Why != 0:
		return name + " cannot take over, because " + diagnose.PeerReason(p)
	}
	return name + " is not master"
}
