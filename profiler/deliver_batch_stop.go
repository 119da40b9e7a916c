package profiler

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

// A handler may run its inner deliveries in an errgroup. If a planned stop refuses one of them, the group cancels the
// others, and the next master repeats the effects that they had in progress. So the refusal waits for those effects.

// countInOuter changes the count of inner effects in progress, in each attempt that surrounds this one.
func (d *deliveryFacts) countInOuter(n int) {
	for outer := d.outer; outer != nil; outer = outer.outer {
		outer.addInnerEffects(n)
	}
}

// addInnerEffects changes the count of inner effects in progress, and wakes those who wait for it.
func (a *attempt) addInnerEffects(n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.inner.addEffects(n)
	if !a.inner.hasEffects() {
		a.idle.Broadcast()
	}
}

// awaitInnerEffects follows an inner delivery with ctx that the cluster has refused. In a planned stop, it waits until
// no inner delivery has an effect in progress.
func (a *attempt) awaitInnerEffects(ctx context.Context) {
	a.mu.Lock()
	endangersEffects := a.inner.hasEffects()
	a.mu.Unlock()

	if !endangersEffects || !a.handlerCanCancel(ctx) {
		return
	}

	wait, cancel := context.WithDeadline(ctx, a.endOfInnerWait(ctx))
	defer cancel()
	a.waitWhile(wait, a.inner.hasEffects)
}

// endOfInnerWait returns until when a refusal may wait, or the zero time outside a planned stop. An effect may itself
// be waiting for the refused call, as for a mutex that its caller has locked. So all refusals of the attempt together
// take only half of the remaining time, and leave the other half to such an effect. That time ends with the stop, or at
// the deadline of ctx, because the effect probably has the same timeout.
func (a *attempt) endOfInnerWait(ctx context.Context) time.Time {
	answer, _ := a.caller.Call(&call.Lease{}) // after an error no planned stop is known
	left := time.Duration(answer.StopMs) * time.Millisecond
	if deadline, ok := ctx.Deadline(); ok {
		left = min(left, time.Until(deadline))
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	return a.inner.limitWait(left)
}
