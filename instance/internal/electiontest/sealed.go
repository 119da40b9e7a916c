package electiontest

import (
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// A new master normally pulls missing records from its peers, which also makes them refuse further writes of earlier
// masters. In a handover, the old master seals its log, which means that it writes no further record. A successor that
// has this whole log skips the pull. This file checks that skipping is safe (invariant S22): no peer has a record that
// the pull would have copied, and no earlier master adds such a record later.

// seal records the assumption of a successor that has skipped its pull: no record exists after the end of the sealed
// log and before the successor's epoch.
type seal struct {
	end   heartbeat.LogPos
	epoch uint64 // the successor's epoch
}

// hasSealedLog reports whether the node has the old master's whole sealed log, which ends at the position e.To. If so,
// the node may skip the pull.
func (n *node) hasSealedLog(e election.Event) bool {
	return e.To != heartbeat.LogPos{} && n.c.log.pos() == e.To && n.c.lacks <= 0
}

// skipsPull records that n skips its pull, and checks every copy of the log, including the copies on disk.
func (c *checker) skipsPull(n *node, e election.Event) {
	c.s.rep.skippedPulls++
	c.seals = append(c.seals, seal{end: n.c.log.pos(), epoch: e.Epoch})
	for _, o := range c.s.nodes {
		c.checkSeals(o, o.c.log.pos())
		c.checkSeals(o, o.kept.log.pos())
	}
}

// checkSeals checks the invariant S22 for one copy of the log, which belongs to n and ends at pos. The copy violates
// S22 if a successor has skipped its pull, and pos lies after the end of the sealed log but before that successor's
// term.
func (c *checker) checkSeals(n *node, pos heartbeat.LogPos) {
	if c.lossy || c.forced { // After lost state or a forced promotion, an epoch can be used twice.
		return
	}

	for _, s := range c.seals {
		if s.end.Less(pos) && pos.Epoch < s.epoch {
			c.s.violate("S22", "%s has %v, but the successor of epoch %d has skipped the pull at %v",
				n.spec.Name, pos, s.epoch, s.end)
		}
	}
}
