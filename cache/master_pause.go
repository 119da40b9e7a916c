package cache

import (
	"slices"
	"time"
)

// If the quorum alone commits, a slave's ack can arrive after the commit. The commit did not need that slave, so the
// slave gets its next records after a pause, in one frame and with one sync. If the other slaves stall meanwhile, that
// frame completes the commit, and the pauses end. See PROTOCOL.md §10.5.

const (
	// sparePause is the length of the pause. It is also the longest time by which a pause can delay a commit.
	sparePause = 10 * time.Millisecond
	// maxPausedBytes is the amount of unsent records that ends a pause early.
	maxPausedBytes = 256 << 10
)

// pauseIfLate begins or ends the slave's pause, when an ack says that the slave has stored the records up to n. It has
// to run before that ack counts.
func (f *follower) pauseIfLate(n uint64, now time.Duration) {
	if n <= f.lastRecordVotedFor {
		return
	}

	c := f.cache
	f.pausedUntil = 0

	// It is not enough that the record is committed. A master that needs no further vote commits it when all slaves
	// have received it, and then all of them would pause.
	othersSuffice := n <= c.commitPoint && n <= c.lastRecordByQuorumAlone(c.minAcked())
	if othersSuffice && !c.waitsForAllSlaves() {
		f.pausedUntil = now + sparePause
	}
}

// waitsForAllSlaves reports whether a put or a call of Flush is waiting. Those need every slave that is in sync.
func (c *master) waitsForAllSlaves() bool {
	isFlush := func(g *commitGroup) bool { return g.purpose == forFlush }
	return len(c.putGroups) > 0 || slices.ContainsFunc(c.fenceGroups, isFlush)
}

// pauseLeft returns for how much longer the slave gets no records, or 0.
func (f *follower) pauseLeft() time.Duration {
	if f.pausedUntil == 0 || f.sourceCopy.log.AppendedBytes()-f.cursor.BytesRead() >= maxPausedBytes {
		return 0
	}
	return max(0, f.pausedUntil-f.cache.uptime())
}

// endPauses is for a caller that is about to wait for a slave which the quorum may not need.
func (c *master) endPauses() {
	for f := range c.followers {
		if f.pausedUntil != 0 {
			f.pausedUntil = 0
			f.wakeSender()
		}
	}
}
