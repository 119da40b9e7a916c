package electiontest

import (
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// This file checks S22: a pull that a successor skips could have found nothing, and could have kept nothing out.

// seal is what a successor has relied on: no record lies between the end of the sealed log and the successor's term.
type seal struct {
	end   heartbeat.LogPos
	epoch uint64 // the successor's epoch
}

// hasSealedLog reports whether the node may answer an EventBarrier without contacting its peers.
func (n *node) hasSealedLog(e election.Event) bool {
	return e.To != heartbeat.LogPos{} && n.c.log.pos() == e.To && n.c.lacks <= 0
}

// skipsPull checks all copies when n skips its pull, also those that are on the disks of stopped nodes.
func (c *checker) skipsPull(n *node, e election.Event) {
	c.s.rep.skippedPulls++
	c.seals = append(c.seals, seal{end: n.c.log.pos(), epoch: e.Epoch})
	for _, o := range c.s.nodes {
		c.checkSeals(o, o.c.log.pos())
		c.checkSeals(o, o.kept.log.pos())
	}
}

// checkSeals checks a log of n that ends at pos. A successor that skips the pull assumes that no record lies between
// the sealed log and its own term, so no log may end there.
func (c *checker) checkSeals(n *node, pos heartbeat.LogPos) {
	if c.lossy || c.forced { // Epochs can then repeat.
		return
	}

	for _, s := range c.seals {
		if s.end.Less(pos) && pos.Epoch < s.epoch {
			c.s.violate("S22", "%s has %v, but the successor of epoch %d has skipped the pull at %v",
				n.spec.Name, pos, s.epoch, s.end)
		}
	}
}
