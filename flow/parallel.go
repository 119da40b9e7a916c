package flow

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"time"
)

// stepContext returns the context for a step that is called with ctx. An errgroup cancels ctx as soon as one of its
// goroutines returns ErrSuspended. That must not reach the steps of the others, which would then fail in each attempt.
func (a *attempt) stepContext(ctx context.Context) (_ context.Context, release func()) {
	if ctx.Done() == a.ctx.Done() {
		return ctx, func() {}
	}
	own, stopTimer := context.WithoutCancel(ctx), func() {}
	if deadline, ok := ctx.Deadline(); ok {
		own, stopTimer = context.WithDeadline(own, deadline)
	}
	own, cancel := context.WithCancelCause(own)
	pass := func() {
		if errors.Is(ctx.Err(), context.Canceled) && !a.resumes.Load() {
			cancel(context.Cause(ctx))
		}
	}
	pass()
	unlink, unlinkRun := context.AfterFunc(ctx, pass), context.AfterFunc(a.ctx, func() { cancel(context.Cause(a.ctx)) })
	return own, func() { unlink(); unlinkRun(); cancel(nil); stopTimer() }
}

// dropped returns the error of ctx if the workflow has cancelled it after a permanent error, as an errgroup does. Each
// attempt would do so, so a step with that context is not tried again. The workflow's own goroutine is excepted,
// because it may call a refund with the group's context, which must not be skipped in silence.
func (a *attempt) dropped(ctx context.Context) error {
	if !errors.Is(ctx.Err(), context.Canceled) || a.ctx.Err() != nil {
		return nil
	}
	if (a.failedForGood.Load() || isPermanent(context.Cause(ctx))) && goroutine() != ofWorkflow {
		a.skipped.Store(true)
		return ctx.Err()
	}
	return nil
}

// noteUnfinished records a step or sleep that the workflow has abandoned: its function has returned, and has neither
// waited for the call nor cancelled it. The caller holds mu.
func (a *attempt) noteUnfinished(ctx context.Context, name string) {
	cancelled := ctx.Err() != nil && ctx.Done() != a.ctx.Done()
	switch {
	case !a.returned || a.resumes.Load() || cancelled:
	case a.done:
		slog.Error("flow: a step has not run, because its workflow had returned; wait for each goroutine",
			"workflow", a.task.Workflow, "id", a.task.ID, "step", name)
	case a.unfinished == "":
		a.unfinished = name
	}
}

// close waits for the steps of goroutines that the function has left behind. If the run would be done although one of
// them has not completed, it is given up.
func (a *attempt) close(succeeded bool) {
	a.mu.Lock()
	a.returned, a.suspended = true, true
	a.mu.Unlock()
	runtime.Gosched() // lets a goroutine that was only just started reach its step
	a.inProgress.Wait()
	a.mu.Lock()
	a.done = succeeded && !a.failedForGood.Load()
	refused, name := a.done && a.unfinished != "", a.unfinished
	a.mu.Unlock()
	if refused {
		_ = a.giveUp("the workflow has returned without waiting for the step %s, which has not completed; "+
			"wait for each goroutine that calls a step", name)
	}
}

// A goroutine ignores ErrSuspended if it has received that so often, and still calls steps so long afterwards.
const (
	ignoredAfter = 10
	ignoredFor   = 2 * time.Second
)

// refusals are the calls of one goroutine that have returned ErrSuspended.
type refusals struct {
	count int
	since time.Time // of the call with the number ignoredAfter
}

// refuse returns ErrSuspended for a call in a suspended attempt. It ends a goroutine that ignores this error, such as
// one that polls in a loop, because the run could never resume.
func (a *attempt) refuse(ctx context.Context, e *entry) error {
	a.mu.Lock()
	if e.open {
		a.noteUnfinished(ctx, e.name)
	}
	loop := e.goroutine
	if loop != ofWorkflow { // a worker of a pool has a name for each item, and ends by itself
		loop += " " + e.name
	}
	r := a.refused[loop]
	if r.count++; r.count <= ignoredAfter {
		r.since = time.Now()
	}
	a.refused[loop] = r
	a.mu.Unlock()
	if r.count > ignoredAfter && time.Since(r.since) > ignoredFor {
		slog.Warn("flow: a goroutine is ended, because it ignores ErrSuspended; return the errors of Step and Sleep",
			"workflow", a.task.Workflow, "id", a.task.ID, "step", e.name)
		time.AfterFunc(ignoredFor, func() { // the function has that long to return without this goroutine
			select {
			case a.stuck <- struct{}{}:
			default:
			}
		})
		runtime.Goexit()
	}
	return ErrSuspended
}

// ownKey returns the key of the calling step, which has passed the context of its workflow instead of its own.
func (a *attempt) ownKey() string {
	a.mu.Lock()
	count, key := len(a.keys), ""
	for k := range a.keys {
		key = k
	}
	a.mu.Unlock()
	if count > 1 { // the step must not go on to its effect
		panic(a.giveUp("a parallel step has called Key with the context of the workflow; pass the step's own context"))
	}
	return key
}

// hold records the key of a step until release is called.
func (a *attempt) hold(key string) (release func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.keys[key] = true
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		delete(a.keys, key)
	}
}
