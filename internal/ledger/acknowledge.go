package ledger

import "iter"

// Acknowledger is implemented by a [Store] that can acknowledge ended messages without a write to their records. Its
// Load then sets Journal.Acknowledged. The methods may be called with or without the lock.
type Acknowledger interface {
	// AcknowledgeEnded acknowledges the doubts about all messages of a workflow that have ended by now.
	AcknowledgeEnded(workflow string) error
	// IsAcknowledged reports whether that covers an ended message. written is the number of its last write.
	IsAcknowledged(workflow string, written uint64) bool
}

// AcknowledgeEnded calls that method of the store, and reports whether it has succeeded.
func (l *Ledger) AcknowledgeEnded(workflow string) bool {
	store, ok := l.store.(Acknowledger)
	return ok && store.AcknowledgeEnded(workflow) == nil
}

// IsAcknowledged calls that method of the store, if it has one.
func (l *Ledger) IsAcknowledged(workflow string, written uint64) bool {
	store, ok := l.store.(Acknowledger)
	return ok && store.IsAcknowledged(workflow, written)
}

// Acknowledge clears, for an operator, the listed loose ends and doubts, and those of the records with these keys. It
// does not wait for the commit.
func (l *Ledger) Acknowledge(keys iter.Seq[string]) {
	if l.leaseLeft(l.term.Load()) == 0 {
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
