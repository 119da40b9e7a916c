package ledger

import "iter"

// Acknowledge clears, for an operator, the listed loose ends and doubts, and those of the records with these keys. It
// does not wait for the commit.
func (l *Ledger) Acknowledge(keys iter.Seq[string]) {
	if l.lease(l.term.Load()) == 0 {
		return
	}

	defer l.loose.reset() // the next search finds the loose ends that are new, or could not be cleared
	l.doubts.reset(true)
	for key := range keys {
		l.acknowledge(key)
	}
}

func (l *Ledger) acknowledge(key string) {
	l.store.Lock()
	defer l.store.Unlock()

	r := l.load(key)
	isLoose := r.HasLooseEnd()
	hasDoubt := r.NeedsCheck() || r.HasOverruledCancel()
	if l.Holds(key) || (!isLoose && !hasDoubt) {
		return
	}

	acknowledged := r
	acknowledged.Acknowledged = r.Acknowledged || hasDoubt
	acknowledged.dropLooseEnd()
	// An exhausted message starts a new period in flight, in which its source can deliver it again.
	acknowledged.Tidied = !isLoose || r.State != StateInFlight

	if l.store.Save(&acknowledged) == nil {
		r = acknowledged
	}
	l.doubts.update(&r, r.Age)
}
