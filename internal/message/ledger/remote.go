package ledger

import (
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// Remote connects a program with the ledger in another process. It serves at most one delivery, and sends
// the calls over the program's stream of steps, which is the session. The instance permits a delivery to work only for
// the rest of the master's lease, and Remote keeps renewing that permission.
type Remote struct {
	stream stream.Calls
	began  time.Time
	until  atomic.Int64 // when the permission expires, counted from began

	// number and interrupt are those of the delivery that has begun.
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

// Call sends a call to the instance, and waits for the answer. After a message has begun, it keeps renewing its
// permission until the call.End.
func (r *Remote) Call(c call.Call) (a Answer, err error) {
	if end, isEnd := c.(*call.End); isEnd {
		r.stopRenewing()

		sent := *end
		sent.Reply = end.Reply.Storable() // A line has a limit too.
		c = &sent
	}

	a, err = r.exchange(c)
	if err != nil || a.State != "" {
		return a, err
	}

	switch c := c.(type) {
	case *call.Begin:
		r.begin(&a, c.Delivery, c.Interrupt)
	case *call.BeginReport:
		r.begin(&a, c.Delivery, c.Interrupt)
	case *call.Effect:
		r.renewIfUsedUp(&a, c.Delivery)
	case *call.Publish:
		r.renewIfUsedUp(&a, c.Delivery)
	}
	return a, nil
}

// begin makes r serve the delivery that the answer has permitted.
func (r *Remote) begin(a *Answer, number uint64, interrupt func(why error)) {
	r.renewIfUsedUp(a, number)
	a.Until = r.Until
	r.number = number
	r.interrupt = interrupt
	r.keepRenewing()
}

// renewIfUsedUp renews the permission of an answer if its commit was slow, because that time counts against it.
func (r *Remote) renewIfUsedUp(a *Answer, number uint64) {
	if time.Until(r.Until()) < a.Left/2 {
		_, _ = r.exchange(&call.Renew{Delivery: number}) // after an error the permission expires
	}
}

// Post is [Caller.Post].
func (r *Remote) Post(c call.Call) {
	isImportant := false
	switch c.(type) {
	case *call.EffectEnd, *call.PublishEnd, *call.WorkEnd, *call.InvalidID:
		isImportant = true
	}
	r.stream.Post(func(b []byte) []byte { return call.Append(b, c) }, isImportant)
}

// Until returns the time at which the delivery has to stop working, unless the instance renews its permission.
func (r *Remote) Until() time.Time { return r.began.Add(time.Duration(r.until.Load())) }

// exchange sends a call, and waits for the answer. The answer says for how much longer the delivery may work, and
// exchange extends r.until accordingly, counted from when the call was sent.
func (r *Remote) exchange(c call.Call) (a Answer, _ error) {
	_, isLease := c.(*call.Lease)
	_, isRenewal := c.(*call.Renew)
	isPaced := !isLease && !isRenewal

	sent := time.Now()
	left, rest, err := r.stream.Request(func(b []byte) []byte { return call.Append(b, c) }, isPaced)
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
	if left > 0 && !isLease { // The shared lease may exclude this delivery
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
	a, err := r.exchange(&call.Renew{Delivery: r.number})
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
