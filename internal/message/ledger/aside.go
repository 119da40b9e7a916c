package ledger

import (
	"math"
	"slices"
)

// A message is set aside if it has used up the limit of profiler.Attempts, or has failed for good but is needed for a
// retry. Its deliveries then fail permanently, so that its source moves on. But its record stays in flight, where it is
// never evicted, until an operator retries or cancels it. The two cases are StageGivenUp and StageKept.
// unstored.go and inner_unfinished.go have a further reason for each, to which no limit applies.

// These limits apply to the messages that one workflow has set aside.
const (
	// MaxGivenUp limits those that have used up their attempts, so that an outage does not give up a whole topic.
	MaxGivenUp = 10
	// MaxKept limits those that have failed for good, unless their source would delete them.
	MaxKept = 100
)

// IsSetAside reports whether the message stays in flight only for an operator's retry or cancel.
func (r *Record) IsSetAside() bool { return r.Stage().IsSetAside() }

// isNeededForRetry reports whether the message has to be set aside if it fails for good. Either it has a checkpoint, or
// its payload is the only copy of an inner message that is set aside, so that a broker must not delete it.
func (r *reservation) isNeededForRetry() bool {
	return (r.HasCheckpoint() || r.hasInnerAside) && r.mayWaitForRetry()
}

// mayWaitForRetry is false for an HTTP request, because its caller may never come again, and for a message whose
// handler has called an undo.
func (r *Record) mayWaitForRetry() bool { return r.Origin() != FromRequest && len(r.Undos()) == 0 }

// keepForRetry sets a message aside that has failed for good but is needed for a retry, and reports whether it did.
// MaxKept does not apply if a broker may have the only copy, and would delete it. Such messages stay unacknowledged,
// so the broker's own limit for those bounds their number.
func (l *Ledger) keepForRetry(r *reservation, end *Call) bool {
	room := MaxKept
	if r.Source == Repeats && !end.Retained {
		room = math.MaxInt
	}
	return r.isNeededForRetry() && l.setAside(&r.Record, StageKept, onPermanentError, room)
}

// setAside moves a message to StageGivenUp or StageKept, and returns false if its workflow already has room messages in
// that stage. The caller holds the store's lock, has called findSetAside before, and saves the record.
func (l *Ledger) setAside(r *Record, stage Stage, on event, room int) bool {
	keys, isKnown := l.aside[r.Workflow]
	if !isKnown { // the term has changed since findSetAside
		return false
	}

	// An operator may have retried or cancelled some of the listed messages.
	l.aside[r.Workflow] = slices.DeleteFunc(keys, func(key string) bool {
		other := l.store.Peek(key)
		if other.Stage() == stage {
			room--
		}
		return !other.IsSetAside()
	})
	if room <= 0 {
		return false
	}

	l.aside[r.Workflow] = append(l.aside[r.Workflow], r.Key)
	r.moveTo(stage, on)
	return true
}

// findSetAside lists the messages that earlier masters have set aside, if the call may set another one aside. It
// searches once in each term and workflow. It locks the store, but not during the search.
func (s *Session) findSetAside(c *Call) {
	hasFailedForGood := c.Op == OpEnd && c.Mode == Permanent
	if c.Attempts == 0 && !hasFailedForGood {
		return
	}

	l := s.ledger
	l.store.Lock()
	term := l.term.Load()
	var workflow string
	if c.Op == OpBegin {
		workflow = c.Workflow
	} else if r := s.open[c.Delivery]; r != nil && r.isNeededForRetry() {
		workflow = r.Workflow
	}
	_, isKnown := l.aside[workflow]
	l.store.Unlock()
	if isKnown || workflow == "" {
		return
	}

	keys := l.searchSetAside(workflow)

	l.store.Lock()
	defer l.store.Unlock()
	if _, isKnown := l.aside[workflow]; !isKnown && term == l.term.Load() {
		l.aside[workflow] = keys
	}
}

// searchSetAside returns the keys of a workflow's messages that are set aside.
func (l *Ledger) searchSetAside(workflow string) (keys []string) {
	if store, ok := l.store.(Agenda); ok {
		return store.SetAside(workflow)
	}

	for r := range l.store.InFlight(workflow) {
		if r.IsSetAside() {
			keys = append(keys, r.Key)
		}
	}
	return keys
}
