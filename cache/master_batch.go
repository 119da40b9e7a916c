package cache

import (
	"runtime"
	"slices"
	"time"
)

// A durable master commits in batches, because a sync costs the same for one record as for hundreds. It sends a batch
// to the slaves and writes it to its own disk at the same time. Further writes collect in the next batch until this one
// is committed. Synchronous puts and fences are batched alike.

// isBatching reports whether this master currently commits in batches. It does so only while several callers write,
// because a single writer is served faster if each record is synced at once.
func (c *master) isBatching() bool {
	return c.quorum.hadSeveralWaiters && c.cfg.Durable && c.slavesInSync > 0
}

// holdsBackRecords reports whether the sender has to delay new records, because the previous batch is not committed
// yet.
func (f *follower) holdsBackRecords() bool {
	c := f.c
	if !c.isBatching() || f.cursor.lastRead < c.inSyncListRecord { // no batch can commit until that record is sent
		return false
	}
	sent := func(g *commitGroup) bool { return g.lastRecord <= f.cursor.lastRead }
	return slices.ContainsFunc(c.putGroups, sent) || slices.ContainsFunc(c.fenceGroups, sent)
}

// startNextBatch wakes the senders after a commit. released is the number of writes whose callers waited for it.
func (c *master) startNextBatch(released int) {
	batched := c.isBatching()
	c.quorum.hadSeveralWaiters = released > 1 || len(c.putGroups)+len(c.fenceGroups) > 0
	if !batched {
		return
	}
	if !c.isBatching() {
		c.disk.wake.notify()
	}
	for f := range c.followers {
		if f.senderSleeps && f.inSync {
			f.wakeAtBytes = 0
			c.wakeAtBytes = 0
			if f.cursor.lastRead < c.local.log.last {
				f.wakeSender()
			}
		}
	}
}

// maxBatchYields limits how often a sender lets other goroutines run before it sends a batch.
const maxBatchYields = 8

// yieldToFillBatch yields the processor, so that the callers of the batch just committed can add their next puts to
// this one. Otherwise they would miss it by microseconds, and wait for two syncs. The caller holds the mutex, which
// yieldToFillBatch releases meanwhile.
func (c *master) yieldToFillBatch() {
	if !c.isBatching() {
		return
	}
	for range maxBatchYields {
		last := c.local.log.last
		c.mu.Unlock()
		runtime.Gosched()
		c.mu.Lock()
		if c.local.log.last == last {
			return
		}
	}
}

// deferredWake is the state of wakeReadersSoon.
type deferredWake struct {
	pending     bool          // there was a write since the last call of wakeReaders
	deadline    time.Duration // the delay ends at this uptime
	wakeAtBytes int64         // the delay also ends when memLog.appendedBytes reaches this value
	timerSet    bool          // a timer will call wakeReadersIfDue; it is never stopped, which is cheaper
}

// wakeReadersSoon is a delayed wakeReaders, for a write that nobody waits for yet. A durable master delays the sync of
// such a write by up to maxBatchDelay. If it synced at once, a caller that arrived during that sync would have to wait
// for a second one. Any call of wakeReaders ends the delay.
func (c *master) wakeReadersSoon() {
	d := &c.deferredWake
	switch {
	case !c.cfg.Durable, d.pending && c.local.log.appendedBytes >= d.wakeAtBytes:
		c.wakeReaders()
	case !d.pending:
		d.pending = true
		d.deadline, d.wakeAtBytes = c.uptime()+maxBatchDelay, c.local.log.appendedBytes+batchBytes
		if !d.timerSet {
			d.timerSet = true
			time.AfterFunc(maxBatchDelay, c.wakeReadersIfDue)
		}
	}
}

// wakeReadersIfDue is the timer callback of wakeReadersSoon. If the timer was set for an earlier write and the current
// delay has not ended, it sets the timer again.
func (c *master) wakeReadersIfDue() {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := &c.deferredWake
	if left := d.deadline - c.uptime(); d.pending && left > 0 {
		time.AfterFunc(left, c.wakeReadersIfDue)
		return
	}
	d.timerSet = false
	if d.pending {
		c.wakeReaders()
	}
}
