package ledger

import (
	"iter"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// Acknowledger is an optional interface of a [Store]. The status advises an operator to check ended messages whose
// effects may have happened, until the operator acknowledges them. An Acknowledger stores that for a whole workflow,
// without a write to each record. Its Load then sets Journal.Acknowledged. The methods may be called with or without
// the store's lock.
type Acknowledger interface {
	// AcknowledgeEnded records that an operator has checked all messages of a workflow that have ended by now. The
	// status then no longer advises to check their effects.
	AcknowledgeEnded(workflow string) error
	// IsAcknowledged reports whether a call of AcknowledgeEnded covers an ended message. written is the number of the
	// message's last write.
	IsAcknowledged(workflow string, written uint64) bool
}

// AcknowledgeEnded records with one write that an operator has checked all ended messages of a workflow. It returns
// false if the store has failed, or is no [Acknowledger].
func (l *Ledger) AcknowledgeEnded(workflow string) bool {
	store, ok := l.store.(Acknowledger)
	return ok && store.AcknowledgeEnded(workflow) == nil
}

// IsAcknowledged reports whether an operator has checked an ended message, through [Ledger.AcknowledgeEnded]. written
// is the number of the message's last write.
func (l *Ledger) IsAcknowledged(workflow string, written uint64) bool {
	store, ok := l.store.(Acknowledger)
	return ok && store.IsAcknowledged(workflow, written)
}

// Acknowledge ends the advice about messages that may be half done or have effects in doubt, because an operator has
// checked them. It empties the lists of such messages, and updates the records with these keys. It does not wait for
// the commit, and does nothing unless the instance is master.
func (l *Ledger) Acknowledge(keys iter.Seq[string]) (isMaster bool) {
	if l.leaseLeft(l.term.Load()) == 0 {
		return false
	}

	defer l.index.searchAgain() // The next search lists the messages that could not be cleared.
	l.index.clear(slices.Concat(looseConcerns, doubtConcerns)...)
	for key := range keys {
		_ = l.AcknowledgeOne(key) // after an error the advice stays
	}
	return true
}

// AcknowledgeOne ends the advice about one message, and stores that in its record unless that was evicted. It does not
// wait for the commit.
func (l *Ledger) AcknowledgeOne(key string) error {
	l.store.Lock()
	defer l.store.Unlock()
	if l.Holds(key) {
		return ErrBusy
	}

	r := l.load(key)
	err := l.saveAcknowledged(&r)
	l.index.update(&r, r.Age)
	return err
}

// saveAcknowledged stores in a record that an operator has checked its message. After an error the journal of r
// is unchanged.
func (l *Ledger) saveAcknowledged(r *record.Record) error {
	if r.IsStranded() {
		r.Report.Stranded = false
		r.Tidied = true
		return l.store.Save(r)
	}

	isLoose := r.HasLooseEnd()
	hasDoubt := r.NeedsCheck() || r.HasOverruledCancel()
	if !isLoose && !hasDoubt && !r.IsPartlyDone() {
		return nil
	}

	acknowledged := *r
	acknowledged.Advanced = 0
	acknowledged.Acknowledged = r.Acknowledged || hasDoubt
	acknowledged.DropLooseEnd()
	// If the source had stopped delivering a message that is still in flight, the write counts as a change. That starts
	// a new period in which the source can deliver the message again.
	acknowledged.Tidied = !isLoose || !r.Stage().IsInFlight()
	acknowledged.KeepsAge = !isLoose // Scripts select the messages in doubt by their age.

	if err := l.store.Save(&acknowledged); err != nil {
		return err
	}
	*r = acknowledged
	return nil
}
