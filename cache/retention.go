package cache

import (
	"cmp"
	"slices"
	"time"
)

// Neither a snapshot nor the file has the order of eviction. Each copy restores it from the numbers of the records.

// makeNewest puts a finished entry last in the order of eviction, also within the share of its workflow.
func (t *table) makeNewest(e *entry) {
	if t.shares.number(e); e.message {
		t.slots.useMessage(e.slot)
	} else {
		t.slots.use(e.slot)
	}
}

// orderDiverged makes the diverged entries that came first into the log the first to be evicted.
func (r *replica) orderDiverged() {
	slices.SortStableFunc(r.orphanEvictionOrder, func(a, b *orphan) int { return cmp.Compare(a.loggedAt, b.loggedAt) })
}

// orderSnapshot puts the entries of a complete snapshot into the order in which they were written. It releases the
// mutex meanwhile, and gives up if pause returns false, because another stream may then be changing the snapshot.
func (c *slave) orderSnapshot(r *replica, pause func() bool) bool {
	r.orderDiverged()
	all := make([]reusedEntry, 0, r.totals().entries)
	for _, t := range r.tables {
		for i := range t.slots.end {
			if !pause() {
				return false
			}
			if e := t.slots.at(i).e; e != nil && !e.inFlight {
				all = append(all, reusedEntry{e.n, t, e})
			}
		}
	}
	c.mu.Unlock()
	slices.SortFunc(all, func(a, b reusedEntry) int { return cmp.Compare(a.n, b.n) })
	c.mu.Lock()
	for _, h := range all {
		if !pause() {
			return false
		}
		h.t.makeNewest(h.e)
	}
	return pause()
}

// noteEviction is called before an entry is evicted, on the master and on each slave.
func (t *table) noteEviction(e *entry) {
	if of := t.shares.workflowOf; e.message || of != nil && of(e.value()) != nil {
		t.evictedMessage, t.lastEvictedEnd = true, max(t.lastEvictedEnd, e.created)
	}
}

// retention returns NamedStatus.Retention and NamedStatus.Forgets.
func (t *table) retention(now int64) (d time.Duration, forgets bool) {
	if t.evictedMessage && !t.expired(&entry{created: t.lastEvictedEnd, used: t.lastEvictedEnd}, now) {
		return age(t.lastEvictedEnd, now), true
	}
	if e := cmp.Or(t.slots.oldestMessage(), t.slots.oldest()); e != nil {
		d = age(e.created, now)
	}
	return d, false
}
