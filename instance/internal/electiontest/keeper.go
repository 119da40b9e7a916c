package electiontest

import (
	"math"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
)

// endWork schedules the end of the node's work after a random delay between zero and maxDelay.
func (s *sim) endWork(n *node, maxDelay time.Duration) {
	if !n.working {
		n.workDone()
		return
	}
	n.workRun++
	s.push(item{at: s.now + s.upTo(maxDelay), kind: itemWorkEnd, node: n.i, n: n.workRun})
}

// workEnds marks the work as stopped, and reports that to the election.
func (n *node) workEnds() {
	if n.working {
		n.working = false
		n.s.chk.workEnded(n)
	}
	n.workDone()
}

func (n *node) workDone() {
	if n.up {
		n.s.push(item{at: n.s.now, kind: itemInput, node: n.i, boot: n.boot, input: election.WorkStopped{}})
	}
}

// setGuard stores until when the node may work, and has the keeper kill the work after that time.
func (n *node) setGuard(g election.Guard) {
	n.s.chk.guardMoved(n, n.guard, g)
	moved := g.Until != n.guard.Until
	n.guard = g
	expires := g.Until > 0 && g.Until < math.MaxInt64/2
	watched := n.working && n.s.sc.Lacks&LackKeeper == 0
	if watched && moved && expires {
		n.killAt = g.Until + n.s.upTo(n.s.down()/10) // the time that the killing takes
		n.keeperWaits()
	}
}

// keeperWaits schedules the keeper's next check for the deadline of the work. The keeper uses the machine's clock,
// and keeps running while the instance is frozen.
func (n *node) keeperWaits() {
	at := n.trueTime(n.killAt)
	if n.looksAt == 0 || at < n.looksAt {
		n.looksAt = at
		n.lookSeq++
		n.s.push(item{at: at, kind: itemKill, node: n.i, n: n.lookSeq})
	}
}

// keeperLooks kills the work if its deadline has passed, and otherwise schedules the next check.
func (n *node) keeperLooks(it item) {
	if n.lookSeq != it.n {
		return
	}
	n.looksAt = 0
	switch {
	case !n.working || n.stopped: // if stopped, see thaw
	case n.local() < n.killAt:
		n.keeperWaits()
	default:
		n.s.logf("%s: its keeper ends the work", n.spec.Name)
		n.workEnds()
	}
}
