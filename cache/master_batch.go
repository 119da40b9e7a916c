package cache

import (
	"runtime"
	"slices"
	"time"
)

// A durable master commits in batches, because a sync costs the same for one record as for hundreds. It sends a
// batch to the slaves and writes it to its own disk at the same time, and collects further writes until that batch
// is committed. This serves synchronous puts, and the holds of fences and workflows too.

// isBatching reports whether this master collects writes into batches, and syncs each batch when a sender sends it. A
// single writer gains nothing by that, so its records are synced at once.
func (c *master) isBatching() bool {
	return c.quorum.manyWaiters && c.cfg.Durable && c.slavesInSync > 0
}

// holdsBackRecords reports whether the sender holds new records back, because callers wait for those that it has sent.
func (f *follower) holdsBackRecords() bool {
	c := f.c
	if !c.isBatching() || f.cursor.n < c.syncSetRecord { // nothing is committed before the slaves have that record
		return false
	}
	sent := func(g *commitGroup) bool { return g.lastRecord <= f.cursor.n }
	return slices.ContainsFunc(c.putGroups, sent) || slices.ContainsFunc(c.holds, sent)
}

// startNextBatch wakes the senders after a commit. released is the number of writes whose callers waited for it.
func (c *master) startNextBatch(released int) {
	batched := c.isBatching()
	c.quorum.manyWaiters = released > 1 || len(c.putGroups)+len(c.holds) > 0
	if !batched {
		return
	}
	if !c.isBatching() {
		c.disk.wake.notify()
	}
	for f := range c.followers {
		if f.sleeping && f.inSync {
			f.wakeAt = 0
			c.wakeAt = 0
			if f.cursor.n < c.local.log.last {
				f.wakeSender()
			}
		}
	}
}

// maxBatchYields limits how often a sender lets other goroutines run before it sends a batch.
const maxBatchYields = 8

// fillBatch lets the callers that the last commit has released add their next puts to the batch. Otherwise they would
// miss it by microseconds, and wait for two syncs. The caller holds the mutex, which fillBatch releases meanwhile.
func (c *master) fillBatch() {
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
	timerSet    bool          // wakeIfDue will be called; stopping its timer at each commit would cost more
}

// wakeReadersSoon replaces wakeReaders after a write that nobody waits for yet. On a durable master such a write starts
// no sync for maxBatchDelay, because a caller who came during that sync would have to wait for two. Any call of
// wakeReaders, as from [Cache.Held], ends the delay.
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
			time.AfterFunc(maxBatchDelay, c.wakeIfDue)
		}
	}
}

// wakeIfDue is the timer of wakeReadersSoon. It may have been set for an earlier write than the pending one.
func (c *master) wakeIfDue() {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := &c.deferredWake
	if left := d.deadline - c.uptime(); d.pending && left > 0 {
		time.AfterFunc(left, c.wakeIfDue)
		return
	}
	d.timerSet = false
	if d.pending {
		c.wakeReaders()
	}
}
