package cache

import (
	"slices"
	"strings"
)

// A master revives the work that only a deposed master had in flight, with two exceptions. With a quorum, a write that
// was never acknowledged is only listed. And in any cluster, work that has ended since is dropped, or is listed
// if that cannot be known any more. See PROTOCOL.md §10.4.

// unacknowledged reports whether the writer of a diverged entry waited for a quorum, and is not known to have got it.
func (c *core) unacknowledged(t *table, o *orphan) bool {
	isRun := c.cfg.RunPrefix != "" && strings.HasPrefix(o.key, c.cfg.RunPrefix)
	waited := t.spec.Synchronous || isRun || c.cfg.isPart(o.key)
	return c.cfg.Quorum && waited && !o.committed
}

// keyFor returns the key under which this table has, or would have, the entry of which o is a version.
func (t *table) keyFor(o *orphan) string {
	if t.isMessage(o.key, o.value) {
		return t.messageKey(t.maps.identify(t.spec.Name, o.key, o.value).id)
	}
	return o.key
}

// hasEnded reports whether this log has finished or removed the key of o since o was written.
func (c *divergence) hasEnded(t *table, o *orphan) bool {
	var last ending
	switch e := t.peek(t.keyFor(o)); {
	case e == nil:
		last = c.lastEnding(t, o.key)
	case !e.inFlight:
		last = ending{e.n, e.created}
	}
	// If the times are equal, the deposed master's entry may be the later one.
	return last != ending{} && (last.at > o.created || c.local.termAt(last.n).Outranks(o.term))
}

// mayHaveEnded reports whether the key of o may have been finished and evicted in records that have left the memory.
func (c *divergence) mayHaveEnded(t *table, o *orphan) bool {
	next := slices.IndexFunc(c.local.terms, func(s termSpan) bool { return s.term.Outranks(o.term) })
	if t.peek(t.keyFor(o)) != nil || next >= 0 && c.local.log.hasAllAfter(c.local.terms[next].from) {
		return false
	}
	if t.evictedMessage {
		return t.lastEvictedEnd >= o.created
	}
	return t.spec.MaxEntries > 0 && t.logged >= uint64(t.spec.MaxEntries) // it may have evicted before this start
}

// revive stores an orphan as a regular entry if the deposed master had not finished processing it, so that
// the work is not lost. If the key was finished or removed later, revive drops the orphan instead.
//
// After a revival the orphan stays listed until the work is finished. This warns users that two masters may
// have processed the entry.
func (c *divergence) revive(t *table, o *orphan) {
	if !o.inFlight || t.spec.LocalPuts || t.spec.LocalUpdates {
		return
	}
	key := t.keyFor(o)
	e := t.peek(key)
	switch {
	case e != nil && e.inFlight:
	case c.hasEnded(t, o):
		c.dropInFlightOrphans(t, o.key)
	case c.unacknowledged(t, o):
	default:
		op := OpPut
		if e != nil {
			op = OpUpdate
		}
		r := record{op: op, cache: t.code, flags: flagInFlight, created: o.created, key: bytesOf(key), value: o.value}
		t.set(e, key, o.value, c.local.log.append(&r), o.created, true)
	}
}

// reviveAll calls revive for the newest orphan of each key. This is needed if the previous master ran an
// older release, which did not revive orphans. reviveAll releases the lock periodically.
func (c *divergence) reviveAll() {
	reign, looked := c.local.lastTerm(), uint32(0)
	for _, t := range c.local.tables {
		for _, of := range t.orphans {
			looked++
			if c.yieldLock(looked); !c.writable || c.local.lastTerm() != reign {
				return
			}
			if t.declared && len(of) > 0 {
				c.revive(t, of[len(of)-1])
			}
		}
	}
	c.revived = true
	c.wake()
}

// dropInFlightOrphans drops the orphans of a key that are in flight, and keeps the others for users to
// inspect. The log has no operation for that, so it drops them all and then adds the others again.
func (c *divergence) dropInFlightOrphans(t *table, key string) {
	var stay []*record
	for _, o := range t.orphans[key] {
		if !o.inFlight {
			stay = append(stay, o.record(t.code))
		}
	}
	c.clearOrphans(t, key)
	for _, rec := range stay {
		_ = c.local.keepOrphan(t, rec, c.local.log.append(rec)) // cannot fail, because rec was encoded above
	}
}
