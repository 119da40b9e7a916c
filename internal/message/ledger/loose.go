package ledger

import (
	"cmp"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A message has a loose end if it is no longer in flight, but may be half done. This file decides that at its end.

// looseOf returns why the message may be half done, according to its program. Of several reasons, it returns the most
// important one.
func looseOf(end *call.End) record.Loose {
	return cmp.Or(
		record.Loose{Exhausted: end.Exhausted},
		record.Loose{Effect: end.Unread},
		record.Loose{Incomplete: end.Incomplete})
}

// looseAtEnd returns why the message may be half done after the end of this delivery, or the zero Loose.
func (r *reservation) looseAtEnd(end *call.End) record.Loose {
	switch {
	case r.IsSetAside(): // the status reports it anyway
		return record.Loose{}
	case end.Exhausted && r.Stage() != record.StageCancelled:
		return record.Loose{Exhausted: true}
	case r.Stage() != record.StageDone && !r.Stage().IsFinal():
		return record.Loose{}
	case r.Stage().IsFinal() && r.KeepsCheckpoint():
		return record.Loose{Evictable: true}
	case r.Stage().IsFinal() && len(r.Undos) == 0 && r.UnfinishedEach() != "":
		return record.Loose{Effect: r.UnfinishedEach()}
	case r.Stage().IsFinal() && r.FailedLastEffect() != "":
		return record.Loose{Effect: r.FailedLastEffect()}
	case r.HasIncompleteEffect():
		return cmp.Or(looseOf(end), record.Loose{Incomplete: true})
	}
	return cmp.Or(looseOf(end), record.Loose{Effect: r.FirstUnknown().Name})
}
