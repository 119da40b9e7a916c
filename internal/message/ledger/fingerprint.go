package ledger

import (
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file decides whether a delivery repeats the request of a record, or reuses its id for other content.

// belongsToOtherRequest reports whether the delivery that begins with c reuses the id of a record for other content.
func belongsToOtherRequest(r *record.Record, c *call.Begin) bool {
	return isBound(r) && delivery.Differ(r.Fingerprint, c.Fingerprint)
}

// isBound reports whether the request is done, has failed permanently, or has begun work. Until then a caller may send
// a corrected request with the same id.
func isBound(r *record.Record) bool {
	return r.Stage() == record.StageDone || r.Stage().IsFinal() || r.HasBegunWork()
}

// markInner records that a request's handler has called Deliver for another message. It reports whether that has
// changed the record.
func (r *reservation) markInner() (hasChanged bool) {
	if r.Origin() != record.FromRequest || r.HasInner {
		return false
	}

	r.HasInner = true
	return true
}
