package profiler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
)

// Errors of this package. Callers can compare them with errors.Is.
var (
	ErrNotRunning = errors.New("profiler: not running: Run was not called, or has returned")
	ErrNoFencer   = errors.New(`profiler: a fenced step was refused: no plugin implements Fencer; see Open("failover")`)
	ErrNoID       = errors.New("profiler: a fenced step was refused: its message has no id")
	ErrEnded      = errors.New("profiler: a fenced step was refused: the processing of its message has already ended")
	ErrUntold     = errors.New("profiler: a fenced step was refused: too many messages are in flight")
)

// fence waits until every [Fencer] plugin permits the step to run, and returns the context that the step must
// use. It returns ErrEnded if no workflow is processing the message any more after the wait.
func (sp Span) fence(ctx context.Context) (context.Context, error) {
	r := sp.run
	if r.event.ID == "" {
		return nil, ErrNoID
	}

	if d := r.event.Step.timeout; d > 0 {
		ctx, r.cancel = context.WithTimeout(ctx, d)
	} else {
		ctx, r.cancel = context.WithCancel(ctx)
	}

	ctx, err := r.shard.profiler.askFencers(ctx, r.event, r.remote)
	if err != nil {
		r.message.delivery.Refuse(err)
		return nil, err
	}

	r.shard.mu.Lock()
	defer r.shard.mu.Unlock()
	if r.message.runs == 0 {
		return nil, ErrEnded
	}
	r.message.fenceWaits--
	r.awaitsFence = false
	return ctx, nil
}

// Fence asks every [Fencer] again whether a running step may go on. That is needed only with a Fencer whose permission
// has a fixed deadline; the plugin failover renews it by itself. Fence returns the context for the rest of the step,
// which is derived from ctx. After an error the step must stop, and the caller must still call End.
func (sp Span) Fence(ctx context.Context) (context.Context, error) {
	r := sp.run
	if r == nil {
		return ctx, nil
	}

	// The step has outlived its calling workflow, and has become a message of its own. It is fenced as that message.
	if own := sp.guest().ownSpan(); own.run != nil {
		return own.Fence(ctx)
	}

	sh := r.shard
	sh.mu.Lock()
	m := r.message
	if r.seq != sp.seq || m == nil || m.ended {
		sh.mu.Unlock()
		return nil, ErrEnded
	}

	ev := r.event
	remote := r.remote

	// The message must not end while the Fencer plugins decide, so register a second, dummy run of the step.
	// Normally the dummy is discarded without an event. If the step or the whole processing of the message
	// ends during the wait, the dummy is reported as a refused step.
	again := sh.acquire(ev.Step, m, ev.ID, ev.At, true)
	again.event.Parent = cmp.Or(ev.Parent, ev.Order)
	again.event.Attempt = ev.Attempt
	again.index = -1
	seq := again.seq
	sh.mu.Unlock()

	next, err := sh.profiler.askFencers(ctx, ev, remote)
	sh.mu.Lock()
	if m.runs > 0 && r.seq == sp.seq {
		m.fenceWaits--
		sh.release(again)
		sh.mu.Unlock()
		return next, err
	}

	sh.mu.Unlock()
	Span{again, seq}.finish(Failed, ErrEnded.Error(), outcomeKnown)
	return nil, ErrEnded
}

// askFencers requests the permission for a step from each [Fencer] in turn, and stops at the first refusal. Each one
// receives the context that the one before has returned, and the last context is the result.
func (p *Profiler) askFencers(ctx context.Context, ev Event, remote *remoteSpan) (context.Context, error) {
	if len(p.fencers) == 0 {
		return nil, ErrNoFencer
	}
	if p.failover != nil {
		ctx = context.WithValue(ctx, remoteKey{}, remote)
	}

	for _, f := range p.fencers {
		if coveredByEffect(ctx, f) {
			if ctx.Err() != nil {
				return nil, context.Cause(ctx)
			}
			continue
		}

		next, err := callFence(ctx, f, ev)
		if err != nil {
			return nil, err
		}
		if next != nil {
			ctx = next
		}
	}
	return ctx, nil
}

// callFence calls f.Fence. If the plugin panics, callFence returns an error, so that the step is refused.
func callFence(ctx context.Context, f Fencer, ev Event) (next context.Context, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("profiler: the step %v was refused, because the plugin %T panicked: %v", ev.Step, f, r)
		}
	}()
	return f.Fence(ctx, ev.ID, ev)
}
