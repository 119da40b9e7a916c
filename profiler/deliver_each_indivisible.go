package profiler

import (
	"context"
	"errors"
)

// The effect in which folder.Produce writes a file is indivisible: each try has to write the whole content. Each skips
// its done parts, so a file that gets its content from them would be incomplete after a takeover.

var errIndivisible = errors.New("it cannot run inside folder.Produce, whose file would lack the done items " +
	"after a takeover; use a plain loop there, or call Each after Produce has returned")

// awaitIndivisible waits until no indivisible effect runs, so that Each may begin. With the handler's context, a call
// inside such an effect looks like one in a parallel goroutine. But its effect cannot end, so that call gets an error.
func (a *attempt) awaitIndivisible(ctx context.Context) error {
	if !a.effects.hasIndivisible() {
		return nil
	}
	if a.inEffect(ctx) {
		return errIndivisible
	}

	wait, cancel := context.WithTimeout(ctx, maxEffectWait)
	defer cancel()
	if a.waitWhile(wait, a.effects.hasIndivisible) {
		return errors.Join(errIndivisible, ctx.Err())
	}
	return nil
}
