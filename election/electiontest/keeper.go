package electiontest

import (
	"math"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
)

// endWork has the work end within most from now.
func (s *sim) endWork(n *node, most time.Duration) {
	if !n.working {
		n.workDone()
		return
	}
	n.workRun++
	s.push(item{at: s.now + s.upTo(most), kind: itemWorkEnd, node: n.i, n: n.workRun})
}

// workEnds: nothing of the work runs any more, and the process gets to know.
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

// setGuard publishes the guard.
func (n *node) setGuard(g election.Guard) {
	n.s.chk.guardMoved(n, n.guard, g)
	moved := g.Until != n.guard.Until
	n.guard = g
	if n.working && moved && g.Until > 0 && g.Until < math.MaxInt64/2 && n.s.sc.Lacks&LackKeeper == 0 {
		n.killAt = g.Until + n.s.upTo(n.s.down()/10) // the time that the killing takes
		n.keeperWaits()
	}
}

// keeperWaits has the keeper look when the work may run no longer. It goes by
// the clock of the machine, and runs on when the node is frozen.
func (n *node) keeperWaits() {
	at := n.trueTime(n.killAt)
	if n.looksAt == 0 || at < n.looksAt {
		n.looksAt = at
		n.lookSeq++
		n.s.push(item{at: at, kind: itemKill, node: n.i, n: n.lookSeq})
	}
}

// keeperLooks at the clock, and kills the work or waits on.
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
