package ledger

import "github.com/interlok-ha/interlok-ha/internal/delivery"

// This file decides whether a delivery repeats the request of a record, or reuses its id for other content.

// belongsToOtherRequest reports whether the delivery that begins with c reuses the id of this record for other content.
func (r *Record) belongsToOtherRequest(c *Call) bool {
	return r.isBound() && delivery.Differ(r.Fingerprint, c.Fingerprint)
}

// isBound reports whether the request is done, has failed permanently, or has begun work. Until then a caller may send
// a corrected request with the same id.
func (r *Record) isBound() bool {
	return r.Stage() == StageDone || r.Stage().IsFinal() || r.hasBegunWork()
}

// hasBegunWork reports whether a further delivery would build on what the handler has begun. That is an effect, or an
// inner delivery of a request, whose id may be the position of an item in that request.
func (r *Record) hasBegunWork() bool { return r.hasEffects() || r.HasInner }

// markInner records that a request's handler has called Deliver for another message. It reports whether that has
// changed the record.
func (r *reservation) markInner() (hasChanged bool) {
	if r.Origin() != FromRequest || r.HasInner {
		return false
	}

	r.HasInner = true
	return true
}
