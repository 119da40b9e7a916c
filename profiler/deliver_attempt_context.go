package profiler

import (
	"context"
	"errors"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// handlerContext is the context of an attempt. It decides when the work of the handler has to end.
type handlerContext struct {
	context.Context
	cancel       context.CancelCauseFunc
	followCaller func()   // cancels the attempt if its caller's context has ended; nil if that happens by itself
	releases     []func() // free the contexts and timers of the attempt when it ends
}

// interruption is the cause with which the cluster ends the context of a handler.
type interruption struct{ error }

func (e interruption) Unwrap() error { return e.error }

var errPermissionExpired error = interruption{
	errors.New("the permission to work has expired, so mastership may have ended"),
}

// deriveFrom sets the context up, so that it ends with that of the caller. The attempt has to call release.
func (c *handlerContext) deriveFrom(ctx context.Context) {
	if handover, _ := ctx.Value(ledger.HandoverKey{}).(error); handover != nil && ctx.Done() != nil {
		c.outlastHandover(ctx, handover)
	} else {
		c.Context, c.cancel = context.WithCancelCause(ctx)
	}
}

// limit ends the context after timeout, unless that is 0, and when the permission in the ledger's answer expires.
func (c *handlerContext) limit(timeout time.Duration, answer *ledger.Answer) {
	if timeout > 0 {
		var cancel context.CancelFunc
		c.Context, cancel = context.WithTimeout(c.Context, timeout)
		c.releases = append(c.releases, cancel)
	}

	expire := func() { c.cancel(errPermissionExpired) }
	c.Context = &lease{Context: c.Context, until: answer.Until, expire: expire, began: time.Now()}
}

// outlastHandover sets up a context for the attempt that survives the beginning of a planned stop. In an embedded
// program, such a stop at once cancels the context of the work, with the cause handover, but a running effect may use
// most of the stop timeout. So the attempt ends with ctx only if ctx reaches its deadline, or is cancelled with another
// cause.
func (c *handlerContext) outlastHandover(ctx context.Context, handover error) {
	own := context.WithoutCancel(ctx)
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		own, cancel = context.WithDeadline(own, deadline)
		c.releases = append(c.releases, cancel)
	}

	c.Context, c.cancel = context.WithCancelCause(own)
	c.followCaller = func() {
		if cause := context.Cause(ctx); errors.Is(ctx.Err(), context.Canceled) && !errors.Is(cause, handover) {
			c.cancel(cause)
		}
	}
	stop := context.AfterFunc(ctx, c.followCaller)
	c.releases = append(c.releases, func() { stop() })
}

// release ends the context of the attempt, and frees its timers.
func (c *handlerContext) release() {
	c.cancel(nil)
	for _, release := range c.releases {
		release()
	}
}

func (c *handlerContext) interrupt(why error) { c.cancel(interruption{why}) }

// interruption returns why the cluster has ended the handler's context, or nil if it has not.
func (c *handlerContext) interruption() error {
	if c.Err() == nil {
		return nil
	}
	if why, ok := errors.AsType[interruption](context.Cause(c.Context)); ok {
		return why.error
	}
	return nil
}

// cancelledByHandler reports whether ctx has been cancelled although the attempt goes on.
func (c *handlerContext) cancelledByHandler(ctx context.Context) bool {
	return errors.Is(ctx.Err(), context.Canceled) && c.Err() == nil
}

// handlerCanCancel reports whether the handler has derived ctx in a way that lets it cancel ctx.
func (c *handlerContext) handlerCanCancel(ctx context.Context) bool {
	return ctx.Done() != nil && ctx.Done() != c.Done()
}
