package stream

import (
	"cmp"
	"encoding/json"
	"maps"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

// A delivery or a fenced step may work only for the rest of the master's lease, as the instance has last stated it. The
// older that statement is, the shorter is the pause of the machine that the work outlasts. So the program requests it
// often, with one call for all the work in progress.

// leaseInterval is the longest time between two renewals. The advised lease always has 2.2 s left, so the work outlasts
// a pause of two seconds even if a few renewals are late.
const leaseInterval = 50 * time.Millisecond

// LeaseEnd is what one answer says about the end of the lease. That is a range, because the instance has measured the
// remaining time at some moment between the call and the arrival of its answer.
type LeaseEnd struct{ earliest, latest time.Time }

// newLeaseEnd returns the LeaseEnd of an answer that has just arrived.
func newLeaseEnd(sent time.Time, left time.Duration) LeaseEnd {
	return LeaseEnd{earliest: sent.Add(left), latest: time.Now().Add(left)}
}

// Clamp moves the expiry of a permission into the range. So the permission shrinks if the lease does, as when the
// voters change, but not because a pause has delayed the answer.
func (e LeaseEnd) Clamp(until time.Time) time.Time {
	switch {
	case until.Before(e.earliest):
		return e.earliest
	case until.After(e.latest):
		return e.latest
	}
	return until
}

// Tenant is a delivery or a fenced step whose permission to work is renewed together with all others on its stream.
// The methods must not block.
type Tenant interface {
	// Follow adjusts the permission to the end of the lease.
	Follow(end LeaseEnd)
	// Exclude says that the instance has not renewed the permission, and that the tenant has left the shared lease.
	Exclude()
}

// sharedLease has the tenants of one stream.
type sharedLease struct {
	mu sync.Mutex // mu guards the fields below.
	// tenants has the number of each tenant's delivery, or 0 for a fenced step.
	tenants map[Tenant]uint64
	// renewing is true while a renewal is scheduled or in progress.
	renewing bool
}

// JoinLease renews the permission of t, which expires at until, up to the call of LeaveLease. delivery is the number of
// its delivery, or 0.
func (c Calls) JoinLease(t Tenant, delivery uint64, until time.Time) {
	l := &c.s.lease
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tenants == nil {
		l.tenants = map[Tenant]uint64{}
	}
	l.tenants[t] = delivery

	if !l.renewing {
		l.renewing = true
		time.AfterFunc(renewalPause(until), c.renewLease)
	}
}

// LeaveLease ends the renewals for t. One that is in progress may still call its methods.
func (c Calls) LeaveLease(t Tenant) {
	c.s.lease.mu.Lock()
	defer c.s.lease.mu.Unlock()
	delete(c.s.lease.tenants, t)
}

// renewalPause returns how long to wait before renewing a permission that expires at until.
func renewalPause(until time.Time) time.Duration {
	return max(time.Millisecond, min(leaseInterval, time.Until(until)/2))
}

// renewLease renews the permissions of all tenants, and schedules the next renewal unless there are none.
func (c Calls) renewLease() {
	// The answer says nothing about work that begins after the call, so the tenants are noted first.
	l := &c.s.lease
	l.mu.Lock()
	tenants := maps.Clone(l.tenants)
	l.renewing = len(tenants) > 0
	l.mu.Unlock()

	if len(tenants) == 0 {
		return
	}

	end, excluded, err := c.requestLease()
	for t, delivery := range tenants {
		if err != nil || excluded[delivery] {
			c.LeaveLease(t)
			t.Exclude()
		} else {
			t.Follow(end)
		}
	}
	time.AfterFunc(renewalPause(end.earliest), c.renewLease)
}

// requestLease returns the end of the lease, and the numbers of the deliveries that must not go on.
func (c Calls) requestLease() (_ LeaseEnd, excluded map[uint64]bool, _ error) {
	sent := time.Now()
	left, rest, err := c.Request(func(b []byte) []byte { return call.Append(b, new(call.Lease)) }, false)

	var answer struct{ Excluded []uint64 }
	if len(rest) > 0 {
		err = cmp.Or(err, json.Unmarshal(rest, &answer))
	}

	excluded = map[uint64]bool{}
	for _, delivery := range answer.Excluded {
		excluded[delivery] = true
	}
	return newLeaseEnd(sent, left), excluded, err
}
