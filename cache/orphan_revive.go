package cache

import (
	"slices"
	"strings"
	"time"
)

// A master revives an orphan in flight, by writing it as a current entry. There are two exceptions. With a quorum, a
// write that was never acknowledged is only listed. And in any cluster, work that has ended since is dropped, or is
// only listed if that cannot be known any more. See PROTOCOL.md §10.4.

// wasNeverAcknowledged reports whether the writer of an orphan waited for a quorum, and is not known to have got it.
func (c *core) wasNeverAcknowledged(t *table, o *orphan) bool {
	isRun := c.cfg.RunPrefix != "" && strings.HasPrefix(o.key, c.cfg.RunPrefix)
	waited := t.spec.Synchronous || isRun || c.cfg.isPart(o.key)
	return c.cfg.Quorum && waited && !o.committed
}

// hasEnded reports whether this log has finished or removed the key of o since o was written.
func (c *orphanAdopter) hasEnded(t *table, o *orphan) bool {
	var last endingRecord
	switch e := t.peek(t.keyOfOrphan(o)); {
	case e == nil:
		last = c.lastEnding(t, o.key)
	case !e.inFlight:
		last = endingRecord{e.number, e.created}
	}
	// If the times are equal, the orphan may be the later write.
	return last != endingRecord{} && (last.at > o.created || c.local.termAt(last.n).Outranks(o.term))
}

// mayHaveEnded reports whether the key of o may have been finished and evicted in records that have left the memory.
func (c *orphanAdopter) mayHaveEnded(t *table, o *orphan) bool {
	next := slices.IndexFunc(c.local.terms, func(s termSpan) bool { return s.term.Outranks(o.term) })
	if t.peek(t.keyOfOrphan(o)) != nil || next >= 0 && c.local.log.hasAllAfter(c.local.terms[next].from) {
		return false
	}
	if t.hasEvictedMessage {
		return t.lastEvictedFinish >= o.created
	}
	// A full table may have evicted entries before this process started.
	return t.spec.MaxEntries > 0 && t.loggedEntries >= uint64(t.spec.MaxEntries)
}

// revive stores an orphan in flight as a current entry, so that the work is not lost. If the key was finished or
// removed later, revive drops the orphan instead.
//
// After a revival the orphan stays listed until the work is finished. This warns users that two masters may
// have processed the entry.
func (c *orphanAdopter) revive(t *table, o *orphan) {
	if !o.inFlight || t.spec.LocalPuts || t.spec.LocalUpdates {
		return
	}
	key := t.keyOfOrphan(o)
	e := t.peek(key)
	switch {
	case e != nil && e.inFlight:
	case c.hasEnded(t, o):
		c.dropInFlightOrphans(t, o.key)
	case c.wasNeverAcknowledged(t, o):
	default:
		op := OpPut
		if e != nil {
			op = OpUpdate
		}
		r := record{op: op, cache: t.cacheIndex, created: o.created, key: bytesOf(key), value: o.value}
		r.flags = flagInFlight
		t.set(e, key, o.value, c.local.log.append(&r), o.created, true)
	}
}

// reviveAll calls revive for the newest orphan of each key. This is needed if the previous master ran a release before
// 0.1.0, which did not revive orphans. reviveAll releases the lock periodically.
func (c *orphanAdopter) reviveAll() {
	term, looked := c.local.lastTerm(), uint32(0)
	for _, t := range c.local.tables {
		for _, of := range t.orphans {
			looked++
			if c.yieldLock(looked); !c.writable || c.local.lastTerm() != term {
				return
			}
			if t.declared && len(of) > 0 {
				c.revive(t, of[len(of)-1])
			}
		}
	}
	c.revivedAll = true
	c.wakeReaders()
}

// dropInFlightOrphans drops the orphans of a key that are in flight, and keeps the others for users to
// inspect. The log has no operation for that, so it drops them all and then adds the others again.
func (c *orphanAdopter) dropInFlightOrphans(t *table, key string) {
	var stay []*record
	for _, o := range t.orphans[key] {
		if !o.inFlight {
			stay = append(stay, o.record(t.cacheIndex))
		}
	}
	c.clearOrphans(t, key)
	for _, rec := range stay {
		_ = c.local.addOrphan(t, rec, c.local.log.append(rec)) // cannot fail, because rec was encoded above
	}
}

// A table does not show whether a key that it lacks was removed, evicted, or never there. The log in memory does, so
// both the slave that has an orphan and the master search theirs before the work is revived.

// endingRecord is a record that has finished or removed an entry.
type endingRecord struct {
	n  uint64
	at int64 // in ms on the log's clock
}

// endingIndex finds the last record in memory that has finished or removed a key. It exists only while orphans arrive.
type endingIndex struct {
	replica     *replica
	indexedUpTo uint64                  // number of the last record in the index
	last        map[uint64]endingRecord // by endingKey
	usedAt      time.Duration
}

// endingIndexLifetime is how long an unused index is kept.
const endingIndexLifetime = 5 * time.Second

// indexEndings adds a part of the log to the index, and reports whether the index is complete.
func (c *orphanAdopter) indexEndings() (done bool) {
	x := &c.endingIndex
	if x.replica != c.local {
		*x = endingIndex{replica: c.local, last: map[uint64]endingRecord{}}
	}
	x.usedAt = c.uptime()
	x.indexedUpTo = c.local.log.scan(x.indexedUpTo, func(rec *record, n uint64) {
		if rec.endsEntry() {
			x.last[endingKey(rec.cache, rec.keyString())] = endingRecord{n, rec.created}
		}
	})
	return x.indexedUpTo == c.local.log.last
}

// lastEnding returns the last record in memory that has finished or removed a key, or zero.
func (c *orphanAdopter) lastEnding(t *table, key string) endingRecord {
	for done := false; !done; {
		done = c.indexEndings()
	}
	return c.endingIndex.last[endingKey(t.cacheIndex, key)]
}

// reportLostEntries warns if the snapshot that replaces this copy lacks entries that callers have relied on. The
// masters that went on without them cannot know of that loss. Entries in flight are not lost if the master
// revives them.
func (c *Cache) reportLostEntries(snapshot *replica, missing []*orphan) {
	if tooOldToCompare(snapshot.terms, c.local.terms) {
		return
	}
	detail := "the cluster was founded without the entries of this instance"
	// The last write of an entry in flight may be uncommitted, although earlier ones were committed.
	lostCommits := c.stream.fork == 0 || c.local.committed > c.stream.fork
	onlyListed := func(o *orphan) bool {
		if !o.inFlight {
			return !o.ended
		}
		return lostCommits && c.wasNeverAcknowledged(c.local.tableNamed(o.table), o)
	}
	lost := onlyListed
	if fork := c.stream.fork; fork > 0 {
		if !c.synchronous && !c.relianceMark.isSet.Load() {
			return // an asynchronous put promises nothing
		}
		terms := c.committedTermsAfter(fork)
		detail = "the cluster went on without the last entries of this instance"
		lost = func(o *orphan) bool {
			internal := c.cfg.Maps != nil && o.table == c.cfg.Maps.Internal
			return onlyListed(o) && !internal && o.number > fork && terms[o.term]
		}
	}
	if slices.ContainsFunc(missing, lost) {
		c.emit(Event{Type: EventMaybeLost, Peer: c.stream.sender, Detail: detail})
	}
}

// committedTermsAfter returns the terms of this copy in which something may have been committed after record n.
// Without a quorum that is any term, because a master commits alone. With one the end of a term is often uncommitted,
// so it counts only if the commit point is known to have passed n.
func (c *Cache) committedTermsAfter(n uint64) map[Reign]bool {
	terms := map[Reign]bool{}
	for _, s := range c.local.terms {
		uncommitted := s.term.Instance == c.cfg.Instance && s.from >= c.termStart && c.commitPoint < s.from
		terms[s.term] = !c.cfg.Quorum || c.local.committed > n || s.from > n && !uncommitted
	}
	return terms
}
