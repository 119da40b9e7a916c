package ledger

import (
	"math"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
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

// isNeededForRetry reports whether the message has to be set aside if it fails for good. Either it has a checkpoint, or
// its payload is the only copy of an inner message that is set aside, so that a broker must not delete it.
func (r *reservation) isNeededForRetry() bool {
	return (r.HasCheckpoint() || r.hasInnerAside) && r.MayWaitForRetry()
}

// keepForRetry sets a message aside that has failed for good but is needed for a retry, and reports whether it did.
// MaxKept does not apply if a broker may have the only copy, and would delete it. Such messages stay unacknowledged,
// so the broker's own limit for those bounds their number.
func (l *Ledger) keepForRetry(r *reservation, end *call.End) bool {
	room := MaxKept
	if r.Source == record.Repeats && !end.Retained {
		room = math.MaxInt
	}
	return r.isNeededForRetry() && l.setAside(&r.Record, record.StageKept, record.OnPermanentError, room)
}

// setAside moves a message to StageGivenUp or StageKept, and returns false if its workflow already has room messages in
// that stage. The caller holds the store's lock, has called searchInFlight before, and saves the record.
func (l *Ledger) setAside(r *record.Record, stage record.Stage, on record.Event, room int) bool {
	if l.searchedInFlight.Load() != l.term.Load() { // The term has changed since searchInFlight.
		return false
	}

	for _, key := range l.index.keys(record.SetAside, r.Workflow) {
		if other := l.store.Peek(key); other.Stage() == stage {
			room--
		} else if !other.IsSetAside() { // An operator has removed its entry.
			l.Reindex(key)
		}
	}
	if room <= 0 {
		return false
	}

	r.MoveTo(stage, on)
	return true
}
