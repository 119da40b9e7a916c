package electiontest

import (
	"cmp"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// This file plays the jobs for which a handover waits, and checks that each handover ends (L7) and that no stop is
// revoked (S21).

// maxJobWaits is how often one handover can find a job running. It stands for the job timeout.
const maxJobWaits = 2

// pendingHandover is a handover that has not stopped a node's work yet.
type pendingHandover struct {
	// searchSince is when the present search for a successor began. It is 0 during the wait for a job.
	searchSince time.Duration
	jobWaits    int
}

// followHandover answers EventAwaitJobs, and notes the progress of a handover for the checker.
func (n *node) followHandover(e election.Event) {
	switch e.Type {
	case election.EventHandover:
		n.pending = cmp.Or(n.pending, &pendingHandover{})
		n.pending.searchSince = n.s.now
	case election.EventAwaitJobs:
		n.awaitJobs(n.pending)
	case election.EventHandoverFails:
		if isOnMaster := e.State == 0; isOnMaster && n.drains {
			n.s.violate("S21", "%s calls a handover off after its work was told to stop", n.spec.Name)
		}
		n.pending = nil
	case election.EventOpened, election.EventStopWork, election.EventLost:
		n.pending = nil
	}
}

// awaitJobs reports the end of the jobs after a random time. It does so even if the handover has ended by then, because
// a real answer can cross a call-off.
func (n *node) awaitJobs(h *pendingHandover) {
	s := n.s
	h.searchSince = 0

	var wait time.Duration
	if h.jobWaits < maxJobWaits && s.rng.IntN(2) == 0 {
		h.jobWaits++
		wait = s.upTo(s.sc.Jobs)
	}

	s.push(item{at: s.now + wait, kind: itemCall, node: n.i, boot: n.boot, call: func() {
		h.searchSince = s.now
		n.step(election.JobsEnded{Waited: wait > 0})
	}})
}

// checkHandover checks that the handover of a working node does not hang.
func (c *checker) checkHandover(n *node) {
	if n.frozen || n.drains {
		return
	}

	h := n.pending
	if h == nil {
		if n.state == heartbeat.StateDraining && n.guard.Open(n.local()) {
			c.s.violate("L7", "%s is draining without a handover", n.spec.Name)
		}
		return
	}

	// A search waits for a copy and then for a disk. A drain and a stop can each prolong it.
	const copyWait, diskWait = 11 * time.Second, 12 * time.Second
	took := c.s.now - max(h.searchSince, n.thawedAt)
	if h.searchSince > 0 && took > copyWait+diskWait+3*c.down() {
		c.s.violate("L7", "%s has looked for a successor for %v", n.spec.Name, took)
	}
}
