package cache

import "bytes"

// The details of a message are the parts of its value that only an operator reads; see Format.Strip. The master
// removes them by amendments when freeMemory needs their memory.

// MayStoreDetails implements [cachetypes.Amender].
func (n amender) MayStoreDetails() bool {
	c := &n.cache.master
	c.mu.Lock()
	defer c.mu.Unlock()

	canStrip := n.name == DefaultName && !n.table().partlyReplicated
	return canStrip || c.local.totals().details < c.softMemoryLimit()/detailShareDivisor
}

// stripNext takes one step in removing the details of the default cache t. The finished messages lose theirs in the
// order of eviction, and then the messages in flight do. It returns false if no message is left that can lose any.
func (c *master) stripNext(t *table) bool {
	if t.details > t.inFlightDetails {
		if e := t.nextToStrip(); e != nil {
			c.strip(t, e)
			return true
		}
	}

	if t.inFlightDetails == 0 {
		return false
	}
	for range t.inFlight {
		c.nextInFlightToStrip %= len(t.inFlight)
		e := t.slots.at(t.inFlight[c.nextInFlightToStrip]).entry
		c.nextInFlightToStrip++
		if c.strip(t, e) {
			return true
		}
	}
	return false
}

// strip removes the details of an entry, and reports whether it has done so.
func (c *master) strip(t *table, e *entry) bool {
	if t.detailMemory(e) == 0 || !c.mayAmend(t, e) {
		return false
	}

	stripped := c.cfg.Format.Strip.WithoutDetails(e.value(), func(key string) bool {
		other := t.peek(key)
		return other != nil && e.recordNumber < other.recordNumber
	})
	if bytes.Equal(stripped, e.value()) {
		return false // The value only looks like a message.
	}

	c.amendAndLog(t, e, stripped)
	return true
}
