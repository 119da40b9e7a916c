package delivery

import (
	"context"
	"errors"
	"sync/atomic"
)

var errOutside = errors.New("its context belongs to no message; pass the context from Step.Deliver, Step.Resume, " +
	"an adapter's Consume or Deliver, or httphook.Middleware; a request with GET, HEAD, OPTIONS or TRACE " +
	"is no message even behind that middleware, so send it as a POST")

type outsideKey struct{}

// WatchOutside returns the context for a handler that runs outside of any delivery. The flag is set if the handler
// calls an effect nevertheless, so that the adapter need not rely on what the handler does with the error.
func WatchOutside(ctx context.Context) (_ context.Context, calledEffect *atomic.Bool) {
	calledEffect = new(atomic.Bool)
	return context.WithValue(ctx, outsideKey{}, calledEffect), calledEffect
}

// RefuseOutside returns the error for an effect whose context belongs to no delivery, and sets the flag of
// [WatchOutside].
func RefuseOutside(ctx context.Context) error {
	if calledEffect, ok := ctx.Value(outsideKey{}).(*atomic.Bool); ok {
		calledEffect.Store(true)
	}
	return errOutside
}

// IsUnwatched reports whether err comes from [RefuseOutside], and no adapter deals with it through [WatchOutside].
func IsUnwatched(ctx context.Context, err error) bool {
	return errors.Is(err, errOutside) && ctx.Value(outsideKey{}) == nil
}
