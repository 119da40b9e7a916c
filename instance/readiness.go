package instance

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/internal/smallfile"
)

// This file determines why an instance is not ready to work as master, for example because its disk has
// failed. Each heartbeat carries these reasons to the peers (election.PeerView.Why). They affect who can
// become master, and appear in the status, the alarms and the API for load balancers.

// reason describes why an instance is not ready to work as master. Some reasons also have a problem code,
// which appears in the status once the reason has lasted for a lease period.
type reason struct{ code, text, problem string }

// reasons has a description for each reason why an instance is not ready. The index is
// heartbeat.Reasons.Number.
var reasons = [...]reason{
	{code: "mirror", text: "it is a mirror (failover.voters)"},
	{code: "witness", text: "it is a witness"},
	{code: "drained", text: "it is drained"},
	{code: "paused", text: "it pauses after a failure; its own status says which"},
	{code: "health", text: "its health check fails"},
	{code: "fault", text: "it is at fault; its own status says why"},
	{code: "isolated", text: "it hears no other instance"},
	{code: "late", text: "its process was not run in time just now"},
	{"address", "a network interface that a floating address needs has no carrier", admin.ProblemInterface},
	{"disk", "its state directory cannot be written", admin.ProblemDisk},
	{"command", "its command does not run: it fails, or waits for its restart", admin.ProblemStandby},
	{"memory", "its machine has no memory left", admin.ProblemMemory},
	{code: "starting", text: "its work is still starting"},
	{code: "copying", text: "its copy of the cache is not whole"},
}

// handOverFaults are the faults that make a master hand over to a ready instance; see watchReadiness. A
// failing health check is not among them, because the election handles that itself.
const handOverFaults = heartbeat.ReasonAddress | heartbeat.ReasonDisk

// notWorking contains the conditions in which load balancers must not send requests to a master.
const notWorking = heartbeat.ReasonStarting | heartbeat.ReasonCommand

// why returns every reason why this instance is not ready to work as master.
func (n *Node) why(v election.View) heartbeat.Reasons { return v.Why | n.unready(v) }

// copyingReason returns ReasonCopying if this instance is a slave whose copy of the cache is incomplete, and
// otherwise 0. The result is shown in the local status, but not sent to the peers.
func (n *Node) copyingReason(v election.View) heartbeat.Reasons {
	if roles.IsMaster(v.State) || v.Follow.Instance.IsZero() || isWhole(copyOf(n.cache.Status(), admin.Status{})) {
		return 0
	}
	return heartbeat.ReasonCopying
}

// isWhole reports whether a slave's copy of the cache has all entries of the master.
func isWhole(c *admin.CacheCopy) bool {
	return c != nil && c.Connected && !c.Snapshot && !c.NoCopy && (c.InStep || c.Behind == 0)
}

// unready returns the local reasons why this instance is not ready to work as master, such as a failed disk.
// Node.why adds the election's own reasons, such as a drain.
func (n *Node) unready(v election.View) (r heartbeat.Reasons) {
	master, fences := roles.IsMaster(v.State), n.fence.waiting()
	r.Set(n.floating.Cut() != "", heartbeat.ReasonAddress)
	r.Set(n.machine.disk.Load() != nil || v.Unsaved, heartbeat.ReasonDisk)
	r.Set(n.machine.full.Load(), heartbeat.ReasonMemory)
	r.Set(master && (fences || !n.health.Passed()), heartbeat.ReasonStarting)
	if w := n.work.Status(); w != nil {
		starts := w.State == "starting" || master && w.State == "standby"
		r.Set(starts, heartbeat.ReasonStarting)
		r.Set(master && !starts && !fences && w.State != "running", heartbeat.ReasonCommand)
	}
	if c, ok := n.work.(*command); ok {
		r.Set(!master && c.failing.Load(), heartbeat.ReasonCommand)
		r.Set(c.tokenLate.Load(), heartbeat.ReasonDisk)
	}
	return r
}

// explain returns a sentence for each reason why a peer cannot do the master's work, the most important
// first.
func explain(why heartbeat.Reasons) (list []admin.Finding) {
	for ; why != 0; why &^= why.First() {
		r := reasons[why.First().Number()]
		list = append(list, admin.Finding{Code: r.code, Text: r.text})
	}
	return list
}

// explainOwn describes why this instance is not ready to work as master, the most important reason first. It
// is like explain, but adds local details such as the text of a disk error.
func (n *Node) explainOwn(v election.View, why heartbeat.Reasons) []admin.Finding {
	list := explain(why)
	for i, f := range list {
		more := ""
		switch f.Code {
		case "paused":
			more = "it pauses: " + v.Pause
		case "fault":
			more = v.Fault
		case "address":
			more = "the network interface " + n.floating.Cut() + ", which a floating address needs, has no carrier"
		case "starting":
			if more = f.Text + ": no health check has passed yet, or it has not called interlok-ha wait"; n.fence.waiting() {
				more = "it does not start its work until the previous master is fenced"
			}
		case "disk":
			if fault := n.machine.disk.Load(); fault != nil {
				more = f.Text + ": " + *fault
			}
		}
		list[i].Text = cmp.Or(more, f.Text)
	}
	return list
}

// firstText returns the text of the first problem in list, or "" if the list is empty.
func firstText(list []admin.Finding) string {
	if len(list) == 0 {
		return ""
	}
	return list[0].Text
}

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
		now := n.unready(v)
		// A master with a failing disk cannot save its vote for a successor. If the successor needs that vote
		// for a majority, do not hand over: the cluster would be left without a master.
		needed := (v.Unsaved || n.machine.hangs.Load()) && v.Needed > 0 && v.Votes-n.s.Election.Votes < v.Needed
		if now != sent {
			sent = now
			_ = n.manager.Tell(election.Readiness{Unready: now}) // fails only while this instance stops
		}
		switch {
		case !now.Has(handOverFaults) || !roles.IsMaster(v.State) || v.Maintenance > 0 || n.positions() || needed:
			since = time.Now()
		case time.Since(since) >= n.s.Down() && slices.ContainsFunc(v.Peers, n.ready):
			since = time.Now()
			why := explain(now & handOverFaults)[0]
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

const (
	// lookAtMachine is the interval at which watchMachine tests the state directory and the free memory.
	lookAtMachine = 10 * time.Second
	// diskPatience is how long a test write may take before the disk counts as faulty.
	diskPatience = 5 * time.Second
)

// watchMachine periodically tests whether the state directory can be written and whether this machine has
// free memory, until ctx ends.
func (n *Node) watchMachine(ctx context.Context) error {
	var writes async.Queue
	async.Poll(ctx, lookAtMachine, func() bool {
		info, _, _ := smallfile.Read("/proc/meminfo") // empty on systems other than Linux
		n.machine.full.Store(isFull(info))
		var fault *string
		wrote := writes.Post(func() {
			if err := n.store.Try(); err != nil {
				fault = new(err.Error())
			}
		})
		if !async.Within(wrote, diskPatience) {
			n.machine.disk.Store(new(fmt.Sprintf("a write takes longer than %v", diskPatience)))
			n.machine.hangs.Store(true)
			select {
			case <-wrote:
			case <-ctx.Done():
				return true
			}
		}
		n.machine.hangs.Store(false)
		n.machine.disk.Store(fault)
		return false
	})
	return nil
}

// isFull reports whether less than 2% of memory and swap is free. info is the content of /proc/meminfo.
func isFull(info []byte) bool {
	kB := map[string]int{}
	for line := range bytes.Lines(info) {
		var name string
		var n int
		if _, err := fmt.Sscanf(string(line), "%s %d", &name, &n); err == nil {
			kB[name] = n
		}
	}
	return kB["MemAvailable:"]+kB["SwapFree:"] < (kB["MemTotal:"]+kB["SwapTotal:"])/50
}

// mostNamed is how many instances the text of an alarm lists at most.
const mostNamed = 8

// allSlavesUnready reports whether every live slave, except witnesses, is unready for one of the given
// reasons. If so, it also returns one line of explanation per slave, up to the limit mostNamed.
func (n *Node) allSlavesUnready(v election.View, some heartbeat.Reasons) (list []string, all bool) {
	for _, p := range v.Peers {
		switch {
		case p.Age >= n.s.Down() || p.Why.Has(heartbeat.ReasonWitness) || roles.IsMaster(p.State):
		case !p.Why.Has(some):
			return nil, false
		case len(list) < mostNamed:
			list = append(list, p.Name+": "+firstText(explain(p.Why)))
		}
	}
	return list, true
}

// noCandidateAlarm returns the text of an alarm if there is no master and no known instance may become
// master. Otherwise it returns "".
func (n *Node) noCandidateAlarm(v election.View) string {
	own := v.Why // only the reasons in heartbeat.Barring matter here, and v.Why includes all of them
	if v.State != heartbeat.StateSlave || !v.Follow.Instance.IsZero() || v.Maintenance > 0 || v.Isolated || !own.Has(heartbeat.Barring) {
		return ""
	}
	others, all := n.allSlavesUnready(v, heartbeat.Barring)
	_, drained := n.allSlavesUnready(v, heartbeat.ReasonDrained)
	switch {
	case !all:
		return ""
	case drained && own.Has(heartbeat.ReasonDrained):
		return "no instance may become master, all are drained; for one of them: interlok-ha resume"
	}
	return "no instance may become master: " + strings.Join(append([]string{n.s.Name + ": " + firstText(n.explainOwn(v, own))}, others...), ", ")
}
