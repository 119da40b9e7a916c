package electiontest

import (
	"time"

	"github.com/interlok-ha/interlok-ha/election"
)

// stored completes a save, and reports its success or failure to the election.
func (n *node) stored(it item) {
	if n.boot != it.boot || !n.up {
		return
	}
	if n.diskBad {
		n.run(func() { n.step(election.SaveFailed{Seq: it.n}) })
		return
	}
	if it.n > n.diskSeq { // saves do not overtake each other
		n.disk, n.diskSeq, n.diskAt = *it.state, it.n, n.s.now
	}
	n.run(func() { n.step(election.Saved{Seq: it.n}) })
}

// slowSave returns when a save that is requested now reaches a slow disk. As in production, one save runs at a time,
// and all that are requested meanwhile share the next one.
func (n *node) slowSave() time.Duration {
	if queued := n.diskFree-n.diskSlow > n.s.now; !queued {
		n.diskFree = max(n.diskFree, n.s.now) + n.diskSlow
	}
	return n.diskFree
}

// slowSyncs is how much longer an election may take because of slow disks: a claim and a vote are stored, and both
// again if two claims cross.
func (s *sim) slowSyncs() (d time.Duration) {
	for _, n := range s.nodes {
		d = max(d, 4*n.diskSlow)
	}
	return d
}

// diskTime is the longest that saving takes, unless a scenario says otherwise.
func (s *sim) diskTime() time.Duration { return min(5*time.Millisecond, s.sc.Delay/5) }
