package report

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"
)

// ErrNoTime means that the instance permitted a step, but the permission has expired.
var ErrNoTime = errors.New("interlok-ha: the mastership ends too soon to run this step")

// Interrupted reports whether the error of a workflow says that it has failed because a permit had expired. The
// protocol expresses that by the beginning of the error's text; see PROTOCOL.md §12.3.
func Interrupted(failure string) bool { return strings.HasPrefix(failure, ErrNoTime.Error()) }

// fenceSlots is a semaphore that limits how many fences wait for their commit. An instance stops reading a stream on
// which about 4,000 fences wait, and the renewals of running steps would then arrive too late.
var fenceSlots = make(chan struct{}, 1024)

// Permit is the permission for a fenced step to run. It renews itself until its context ends.
type Permit struct {
	// Context is the step's context. It ends with ErrNoTime if the permission is not renewed in time.
	Context context.Context
	cancel  context.CancelCauseFunc
	// renewTimer starts the renewals. Most steps end before it fires.
	renewTimer *time.Timer

	mu    sync.Mutex // mu guards the fields below, and is held while a renewal is queued.
	until time.Time
	// expiry ends the context at until. It is nil before the renewals start.
	expiry *time.Timer
}

// Fence reports the start of a producer, and waits until the instance permits it to run. If recorded is true, the
// instance may consider the step running, so the caller must report its end even after an error.
func (r *Reporter) Fence(ctx context.Context, e Event) (_ *Permit, recorded bool, _ error) {
	e.fence = true
	select {
	case fenceSlots <- struct{}{}:
	case <-ctx.Done():
		return nil, false, ctx.Err()
	}

	from := time.Now()
	v := await(ctx, r.request(e))
	<-fenceSlots

	e.Stamp = ""                           // a renewal must not announce the producer's own id again
	if refusal, ok := v.err.(*Error); ok { //nolint:errorlint // a verdict does not wrap it
		return nil, false, &Error{Kind: refusal.Kind, Detail: e.Step + " must not run: " + refusal.Detail}
	}
	if v.err != nil {
		return nil, true, v.err
	}

	p := &Permit{until: from.Add(v.left)}
	if v.left > 0 && time.Until(p.until) < v.left/2 {
		// The commit was slow, and its time counts against the permission. A renewal waits for no commit.
		from = time.Now()
		p.until = from.Add(await(ctx, r.request(e)).left)
	}
	if time.Until(p.until) <= 0 {
		return nil, true, ErrNoTime
	}

	p.Context, p.cancel = context.WithCancelCause(ctx)
	p.renewTimer = time.AfterFunc(renewalPause(p.until), func() { p.renew(r, e) })
	return p, true, nil
}

// await returns the instance's answer, or the error of ctx if that ends first.
func await(ctx context.Context, answer <-chan verdict) verdict {
	select {
	case v := <-answer:
		return v
	case <-ctx.Done():
		return verdict{err: ctx.Err()}
	}
}

// Until returns when the permission expires unless it is renewed.
func (p *Permit) Until() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.until
}

// expired reports whether the permission has expired before the step's context ended for another reason.
func (p *Permit) expired() bool {
	if p.Context.Err() != nil {
		return errors.Is(context.Cause(p.Context), ErrNoTime)
	}
	return time.Until(p.Until()) <= 0
}

// Stop ends the step's context, and with it the renewals of its permission. No renewal is queued after Stop has
// returned. A renewal repeats the report of the step's start, so the instance would take a late one for a new run.
func (p *Permit) Stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.renewTimer.Stop()
	p.cancel(nil)
}

// Follow implements [Tenant]. A permission that has expired stays so, because the step may have seen that.
func (p *Permit) Follow(end LeaseEnd) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Until(p.until) > 0 {
		p.until = end.Clamp(p.until)
		p.expiry.Reset(time.Until(p.until))
	}
}

// Exclude implements [Tenant]. The permission then expires, unless the step's next own request succeeds.
func (*Permit) Exclude() {}

// renew keeps the permission valid until the step's context ends. The shared lease says only that the instance is still
// master. So the step also repeats its own request whenever half of its remaining time has passed, and shares the lease
// only while the instance accepts that request.
func (p *Permit) renew(r *Reporter, e Event) {
	p.mu.Lock()
	p.expiry = time.AfterFunc(time.Until(p.until), func() { p.cancel(ErrNoTime) })
	p.mu.Unlock()
	defer p.expiry.Stop()

	for accepted := true; p.Context.Err() == nil; accepted = p.requestAgain(r, e) {
		mu.Lock()
		s := streams[r.client.socket]
		mu.Unlock()

		calls := Calls{s}
		joined := accepted && s != nil
		if joined {
			calls.JoinLease(p, 0, p.Until())
		}
		p.sleep(time.Until(p.Until())/2 + batchDelay)
		if joined {
			calls.LeaveLease(p)
		}
	}
}

// requestAgain repeats the request for the permission, and reports whether the instance has accepted it.
func (p *Permit) requestAgain(r *Reporter, e Event) bool {
	p.mu.Lock()
	if time.Until(p.until) <= 0 { // the program was frozen, and expiry has not fired yet
		p.cancel(ErrNoTime)
	}
	if p.Context.Err() != nil {
		p.mu.Unlock()
		return false
	}

	from := time.Now()
	answer := r.request(e)
	p.mu.Unlock()

	left := await(p.Context, answer).left
	if left > 0 {
		p.Follow(newLeaseEnd(from, left))
	}
	return left > 0
}

// sleep waits for d, or until the step's context ends.
func (p *Permit) sleep(d time.Duration) {
	select {
	case <-p.Context.Done():
	case <-time.After(d):
	}
}
