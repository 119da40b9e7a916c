package profiler

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// This file creates the profiler's message for a delivery, and lets the steps of Step.Do, Step.Begin and Wrap run
// inside that delivery.

// openMessage reports the start of a delivery to the plugins, and returns its context and its span.
func (a *attempt) openMessage() (context.Context, Span) {
	s := a.workflow
	step := s.profiler.pluginStep(pluginStepKey{Workflow, s.name, s.instance})
	return step.openApart(a, &message{id: a.id, delivered: a})
}

// attemptAround returns the delivery to which this run of s belongs, or nil. Normally that is the delivery in ctx,
// whatever the given id is. But if the id differs from the delivery's, the step does not belong to it in two cases: if
// the step is a workflow, which begins a message of its own, and if the delivery has ended.
func (s *Step) attemptAround(ctx context.Context, id string) *attempt {
	c := s.enclosingScope(ctx, "")
	if c == nil || c.message.delivered == nil {
		return nil
	}

	a := c.message.delivered.runIn(ctx)
	ownID := id != "" && id != c.message.id
	if ownID && (s.kind == Workflow || a.hasEnded()) {
		return nil
	}
	return a
}

// enter reports the start of a step inside the delivery, as [Step.enter] does outside of one. After an error the step
// must not run.
func (a *attempt) enter(ctx context.Context, s *Step) (context.Context, Span, error) {
	if err := a.checkProducer(ctx, s); err != nil {
		return ctx, Span{}, err
	}

	around := scopeOf(ctx)
	ctx, sp := s.join(ctx, around.message, around.order, "")
	if sp.run == nil { // The step has outlived the delivery.
		return ctx, sp, nil
	}

	e := &sp.run.entry
	if s.fenced { // The context has the lease of the surrounding effect.
		var cancel context.CancelCauseFunc
		ctx, cancel = s.fence(ctx, time.Now())
		e.release = func(bool) { cancel(nil) }
		if ctx.Err() != nil {
			err := context.Cause(ctx)
			sp.fail(Failed, textOf(err))
			return ctx, Span{}, err
		}
	}

	e.delivered = a
	e.run = around.message.nextRun()
	a.caller.Post(&call.Step{Delivery: a.number, Kind: s.storedKind(), Name: s.storedName(ledger.MaxName), Run: e.run})
	return ctx, sp, nil
}
