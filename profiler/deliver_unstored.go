package profiler

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

// An effect whose result cannot be stored has run, so its failure must not lead to an undo. But the handler cannot go
// on either, because a later delivery would get another result. So nothing further begins, and the message is given up.

// noteUnstored records why the outcome of the effect cannot be stored, and returns the error for its caller.
func (e *effect) noteUnstored(why error) error {
	a := e.attempt
	err := fmt.Errorf("profiler: the effect %q has run, but its outcome is not stored: %s", e.name, textOf(why))
	slog.Error("profiler: a message is given up, because the outcome of an effect cannot be stored",
		"workflow", a.workflow.name, "id", a.id, "effect", e.name, "error", why)

	a.mu.Lock()
	a.gate.giveUp(err)
	a.mu.Unlock()

	_ = a.refuseIfGivenUp(e.Context) // The effects around this one must not complete.
	return err
}

// giveUpWithInner gives the attempt up, because an inner message is given up although its work has happened. The
// handler might otherwise answer with a fallback or an undo. A delivery that outlives the handler gives nothing up.
func (a *attempt) giveUpWithInner(why error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.gate.handlerHasReturned() {
		a.gate.giveUp(fmt.Errorf("an inner message is given up: %s", textOf(why)))
	}
}

// refuseIfGivenUp returns an error if the attempt is given up. The running effects around ctx
// then fail with it whatever they return, because a retry would otherwise skip the work that is refused.
func (a *attempt) refuseIfGivenUp(ctx context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()

	err := a.gate.whyGivenUp()
	if err != nil {
		for e := a.effectIn(ctx); e != nil; e = e.outer() {
			e.refusedInside = err
		}
	}
	return err
}

// unlessRefusedInside returns the error with which the effect ends, given that of its function.
func (e *effect) unlessRefusedInside(err error) error {
	e.attempt.mu.Lock()
	defer e.attempt.mu.Unlock()
	return cmp.Or(e.refusedInside, err)
}

// endIfGivenUp replaces the outcome of an attempt that is given up. It gives the outer attempt up at once, so that this
// does not depend on the answer to the end.
func (a *attempt) endIfGivenUp(end *call.End) (isGivenUp bool) {
	err := a.refuseIfGivenUp(context.Background())
	if err == nil {
		return false
	}

	if a.outer != nil {
		a.outer.giveUpWithInner(err)
	}
	*end = call.End{Delivery: a.number, Outcome: call.Permanent, Error: failureText(err), Took: end.Took}
	return true
}
