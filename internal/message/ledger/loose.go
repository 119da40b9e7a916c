package ledger

import (
	"cmp"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A message has a loose end if it is no longer in flight, but may be half done. This file decides that at its end.

// loose returns why the message may be half done, according to an OpEnd. If the call has several reasons, it returns
// the most important one.
func (c *Call) loose() record.Loose {
	return cmp.Or(record.Loose{Exhausted: c.Exhausted}, record.Loose{Effect: c.Unread}, record.Loose{Incomplete: c.Incomplete})
}

// looseAtEnd returns why the message may be half done after the end of this delivery, or the zero Loose.
func (r *reservation) looseAtEnd(end *Call) record.Loose {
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
		return cmp.Or(end.loose(), record.Loose{Incomplete: true})
	}
	return cmp.Or(end.loose(), record.Loose{Effect: r.FirstUnknown().Name})
}
