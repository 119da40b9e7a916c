package ledger

import "time"

// renewAloneFor080 keeps renewing the permission of one delivery, because instances up to release 0.8.0 lack OpLease.
// It renews whenever half of the remaining time is over, and at least once a second, so that a handler soon learns of a
// cancel. The caller holds r.mu.
func (r *Remote) renewAloneFor080() {
	r.renewal = time.AfterFunc(min(time.Second, time.Until(r.Until())/2+time.Millisecond), r.renew)
}
