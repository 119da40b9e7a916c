package profiler

import (
	"context"
	"errors"
	"log/slog"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
)

// The effect in which folder.Produce writes a file is indivisible: each try has to write the whole content. Each skips
// its done parts, so a file that gets its content from them would be incomplete after a takeover.

var errIndivisible = errors.New("it cannot run inside folder.Produce, whose file would lack the done items " +
	"after a takeover; use a plain loop there, or call Each after Produce has returned")

// awaitIndivisible waits until no indivisible effect runs, so that Each may begin. With the handler's context, a call
// inside such an effect looks like one in a parallel goroutine. But its effect cannot end, so that call gets an error.
func (a *attempt) awaitIndivisible(ctx context.Context) error {
	if a.indivisible.Load() == 0 {
		return nil
	}
	if a.inEffect(ctx) {
		return errIndivisible
	}

	wait, cancel := context.WithTimeout(ctx, maxEffectWait)
	defer cancel()
	context.AfterFunc(wait, func() { a.addPermitted(0) }) // wakes the loop below

	a.mu.Lock()
	defer a.mu.Unlock()
	for a.indivisible.Load() > 0 {
		if wait.Err() != nil {
			return errors.Join(errIndivisible, ctx.Err())
		}
		a.idle.Wait()
	}
	return nil
}

// warnOfSkippedParts logs that an indivisible effect has run without the parts of earlier deliveries, if there are any.
// That cannot be an error, because a file of collected rows looks like a receipt that needs none of them.
func (a *attempt) warnOfSkippedParts(ctx context.Context, effect string) {
	skipped := a.skippedParts.Load()
	if skipped == 0 {
		return
	}

	slog.Warn("profiler: a file was written after Each had skipped done parts; "+
		"if the parts collect its content, it is incomplete, and folder.Produce needs a plain loop instead",
		"workflow", a.workflow.name, "id", a.id, "effect", effect, "skipped", skipped)

	// A consumer can also show that in the status.
	if report, ok := ctx.Value(delivery.SkippedPartsKey{}).(func()); ok {
		report()
	}
}
