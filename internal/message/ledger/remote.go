package ledger

import (
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// Remote is the [Caller] of a program whose instance is another process. It serves one delivery or one OpDue, and sends
// the calls over the program's stream of steps, which is the session. The instance permits a delivery to work only for
// the rest of the master's lease, and Remote keeps renewing that permission.
type Remote struct {
	stream stream.Calls
	began  time.Time
	until  atomic.Int64 // when the permission expires, counted from began

	// number and interrupt are Call.Delivery and Call.Interrupt of the delivery that has begun.
	number    uint64
	interrupt func(why error)

	mu    sync.Mutex // guards ended
	ended bool
}

// Dial returns a Remote. It opens the program's stream if there is none.
func Dial(socket string) (*Remote, error) {
	calls, err := stream.OpenCalls(socket)
	if err != nil {
		return nil, err
	}
	return &Remote{stream: calls, began: time.Now()}, nil
}

// Call sends a call to the instance, and waits for the answer. After an OpBegin that is accepted, it keeps renewing the
// delivery's permission until the OpEnd.
func (r *Remote) Call(c Call) (a Answer, err error) {
	if c.Op == OpEnd {
		r.stopRenewing()
	}

	a, err = r.exchange(&c)
	grantsPermission := c.Op == OpBegin || c.Op == OpEffect || c.Op == OpPublish
	if err != nil || a.State != "" || !grantsPermission {
		return a, err
	}

	if time.Until(r.Until()) < a.Left/2 { // the commit was slow, and its time counts against the permission
		_, _ = r.exchange(&Call{Op: OpRenew, Delivery: c.Delivery}) // after an error the permission expires
	}
	if c.Op == OpBegin {
		a.Until = r.Until
		r.number = c.Delivery
		r.interrupt = c.Interrupt
		r.keepRenewing()
	}
	return a, nil
}

// Post implements [Caller].
func (r *Remote) Post(c Call) {
	endsWork := c.Op == OpEffectEnd || c.Op == OpPublishEnd || c.Op == OpWorkEnd
	isImportant := endsWork || c.Op == OpInvalid
	r.stream.Post(c.AppendLine, isImportant)
}

// Until returns the time at which the delivery has to stop working, unless the instance renews its permission.
func (r *Remote) Until() time.Time { return r.began.Add(time.Duration(r.until.Load())) }

// exchange sends a call, and waits for the answer. The answer says for how much longer the delivery may work, and
// exchange extends r.until accordingly, counted from when the call was sent.
func (r *Remote) exchange(c *Call) (a Answer, _ error) {
	sent := time.Now()
	left, rest, err := r.stream.Request(c.AppendLine, c.Op == OpEffect || c.Op == OpPublish)
	if err != nil {
		return a, err
	}

	if len(rest) > 0 {
		var full Answer // most answers have no JSON, and then need no allocation
		if err := json.Unmarshal(rest, &full); err != nil {
			return a, fmt.Errorf("read the instance's answer: %w", err)
		}
		a = full
	}

	a.Left = left
	if left > 0 && c.Op != OpLease { // the answer to OpLease may exclude this delivery
		r.extend(sent.Add(left))
	}
	return a, nil
}

// extend permits the delivery until to. Calls run in parallel, so it only ever moves the expiry forward.
func (r *Remote) extend(to time.Time) {
	until := int64(to.Sub(r.began))
	for {
		if old := r.until.Load(); until <= old || r.until.CompareAndSwap(old, until) {
			return
		}
	}
}

// Follow implements [stream.Tenant].
func (r *Remote) Follow(end stream.LeaseEnd) {
	for {
		old := r.until.Load()
		until := end.Clamp(r.began.Add(time.Duration(old)))
		if r.until.CompareAndSwap(old, int64(until.Sub(r.began))) {
			return
		}
	}
}

// Exclude implements [stream.Tenant]. The delivery learns the reason from a renewal of its own.
func (r *Remote) Exclude() { go r.renew() }

// keepRenewing has the permission renewed together with those of the program's other deliveries.
func (r *Remote) keepRenewing() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.ended {
		r.stream.JoinLease(r, r.number, r.Until())
	}
}

// renew renews the permission of this delivery alone, and interrupts the delivery if the instance refuses that.
func (r *Remote) renew() {
	a, err := r.exchange(&Call{Op: OpRenew, Delivery: r.number})
	if a.State == Cancelled {
		err = delivery.ErrCancelled
	}

	r.mu.Lock()
	ended := r.ended
	r.mu.Unlock()

	if err == nil {
		r.keepRenewing()
	} else if !ended && r.interrupt != nil {
		r.interrupt(err)
	}
}

func (r *Remote) stopRenewing() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = true
	r.stream.LeaveLease(r)
}
