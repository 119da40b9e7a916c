package profiler

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/failure"
)

// This file keeps the permanent error of one message or effect from ending another.

// ownError removes the mark of [Permanent] from err if a permanent error has ended ctx. An errgroup ends its context
// with the error of another message or effect, and packages such as net/http return that cause as their own error.
func ownError(ctx context.Context, err error) error {
	if IsPermanent(err) && IsPermanent(context.Cause(ctx)) {
		return fmt.Errorf("%w by the failure of other work: %s", context.Canceled, textOf(err))
	}
	return err
}

// part is an effect of an attempt, or a message that its handler delivers.
type part struct {
	name, id  string
	isMessage bool
}

// notePart records whether an effect or an inner delivery, which was called with ctx and has returned err, needs a
// retry. One that the handler has cancelled needs none, because a handler that cancels after a permanent error does so
// in each delivery.
func (a *attempt) notePart(ctx context.Context, p part, err error) {
	needsTry := err != nil && !IsPermanent(err) && !a.cancelledByHandler(ctx)

	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case !needsTry:
		delete(a.failed, p)
	case a.failed == nil:
		a.failed = map[part]error{p: err}
	default:
		a.failed[p] = err
	}
}

// cancelledByHandler reports whether ctx has been cancelled although the attempt goes on.
func (a *attempt) cancelledByHandler(ctx context.Context) bool {
	return errors.Is(ctx.Err(), context.Canceled) && a.Err() == nil
}

// unlessPartFailed returns err, but without the mark of [Permanent] if err is joined with the error of an effect or an
// inner delivery that needs a retry. That retry would otherwise never happen.
func (a *attempt) unlessPartFailed(err error) error {
	if !IsPermanent(err) {
		return err
	}

	a.mu.Lock()
	failed := slices.Collect(maps.Values(a.failed))
	a.mu.Unlock()

	for _, other := range failed {
		if failure.WrapsUnmarked(err, other) {
			return fmt.Errorf("%w, so this failure is not final: %s", other, textOf(err))
		}
	}
	return err
}
