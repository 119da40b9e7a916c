package cache

import "slices"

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
		return lostCommits && c.unacknowledged(c.local.named(o.table), o)
	}
	lost := onlyListed
	if fork := c.stream.fork; fork > 0 {
		if !c.synchronous && !c.relied.noted.Load() {
			return // an asynchronous put promises nothing
		}
		terms := c.committedTermsAfter(fork)
		detail = "the cluster went on without the last entries of this instance"
		lost = func(o *orphan) bool {
			internal := c.cfg.Maps != nil && o.table == c.cfg.Maps.Internal
			return onlyListed(o) && !internal && o.n > fork && terms[o.term]
		}
	}
	if slices.ContainsFunc(missing, lost) {
		c.emit(Event{Type: EventMaybeLost, Peer: c.stream.from, Detail: detail})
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
