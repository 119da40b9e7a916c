package cache

import "slices"

// reportLostTerms warns if the snapshot that replaces this copy lacks entries from terms that it does not know at all.
// Its masters cannot warn of that loss. Entries in flight are not lost, because the master revives them.
func (c *Cache) reportLostTerms(snapshot *replica, missing []*orphan) {
	if tooOldToCompare(snapshot.history, c.own.history) {
		return
	}
	detail := "the cluster was founded without the entries of this instance"
	lost := func(o *orphan) bool { return !o.inFlight }
	if c.stream.fork > 0 {
		terms := c.committedTermsAfter(c.stream.fork)
		detail = "the cluster went on without the last entries of this instance"
		lost = func(o *orphan) bool { return !o.inFlight && terms[o.reign] }
	}
	if slices.ContainsFunc(missing, lost) {
		c.emit(Event{Type: EventMaybeLost, Peer: c.stream.from, Detail: detail})
	}
}

// committedTermsAfter returns the terms of this copy that began after record n, and in which a quorum may have
// committed something that callers rely on. Every later master's log has such a term, unless a promotion was forced or
// state directories were lost or restored.
func (c *Cache) committedTermsAfter(n uint64) map[Reign]bool {
	if !c.cfg.Quorum || !c.sync && !c.relied.noted.Load() {
		return nil
	}
	terms := map[Reign]bool{}
	for _, s := range c.own.history {
		uncommitted := s.reign.Instance == c.cfg.Instance && s.from >= c.ledFrom && c.safe < s.from
		terms[s.reign] = s.from > n && !uncommitted
	}
	return terms
}
