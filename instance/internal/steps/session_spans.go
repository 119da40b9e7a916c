package steps

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// deliverySpans holds the profiler's spans for a delivery in progress.
type deliverySpans struct {
	ctx      context.Context
	span     profiler.Span
	workflow string

	// Most deliveries run one step at a time. So first holds an open span, or none, and only further ones need the map.
	first     profiler.Span
	firstName spanName
	further   map[spanName]profiler.Span
}

// endedDeliveries is a pool of deliveries for reuse.
var endedDeliveries = sync.Pool{New: func() any { return new(deliverySpans) }}

// spanName identifies a span within a delivery: an effect by its name and id, and any other step by the field Run of
// its call.
type spanName struct{ effect, id, run string }

// namedStep is a step of the profiler, and the name by which a call has asked for it.
type namedStep struct {
	name string
	step *profiler.Step
}

// updateSpan begins or ends the profiler's span for a program's call of the ledger.
func (s *session) updateSpan(c *ledger.Call) {
	s.mu.Lock()
	defer s.mu.Unlock()

	d := s.open[c.Delivery]
	s.noteRehearsal(c, d)

	name := spanName{c.Effect, c.EffectID, c.Run}
	switch {
	case c.Op == ledger.OpBegin:
		d = endedDeliveries.Get().(*deliverySpans)
		d.ctx, d.span = s.repeatedStep(&s.lastWorkflow, admin.StepWorkflow, c.Workflow).Begin(ledger.Apart, c.Message)
		d.workflow = c.Workflow
		s.open[c.Delivery] = d
	case d == nil, c.Op == ledger.OpEffect && ledger.IsMark(c.Effect, c.EffectID):
		// The delivery has no span, or the effect is only the ledger's internal record of an undo.
	case c.Op == ledger.OpEffect:
		d.begin(name, s.repeatedStep(&s.lastEffect, admin.StepProducer, c.Effect))
	// A workflow inside another workflow counts as a service.
	case c.Op == ledger.OpStep && c.Mode == admin.StepWorkflow:
		d.begin(name, s.step(admin.StepService, c.Step))
	case c.Op == ledger.OpStep:
		d.begin(name, s.step(string(c.Mode), c.Step))
	case c.Op == ledger.OpEffectEnd, c.Op == ledger.OpStepEnd:
		d.take(name).EndAfter(max(c.Took, time.Nanosecond), failureOf(c))
	case c.Op == ledger.OpEnd:
		d.end(max(c.Took, time.Nanosecond), failureOf(c))
		delete(s.open, c.Delivery)
		*d = deliverySpans{}
		endedDeliveries.Put(d)
	}
}

// step returns the profiler's step for a call. The result is nil for a new workflow if there are maxStepNames workflows
// already. A nil step reports nothing.
func (s *session) step(kind, name string) *profiler.Step {
	step, _ := s.tracker.step(stepName{kind: kind, name: name, stored: true})
	return step
}

// repeatedStep is like step, but needs no lookup if last has the same name. It updates last.
func (s *session) repeatedStep(last *namedStep, kind, name string) *profiler.Step {
	if last.step == nil || last.name != name {
		*last = namedStep{name, s.step(kind, name)}
	}
	return last.step
}

// begin begins the span of a step. It replaces an open span that has the same name.
func (d *deliverySpans) begin(name spanName, step *profiler.Step) {
	d.take(name)
	_, span := step.Begin(d.ctx, "")
	if d.first == (profiler.Span{}) {
		d.first = span
		d.firstName = name
		return
	}

	if d.further == nil {
		d.further = map[spanName]profiler.Span{}
	}
	d.further[name] = span
}

// take removes the open span with this name, and returns it. If there is none, it returns a span that does nothing.
func (d *deliverySpans) take(name spanName) (span profiler.Span) {
	if d.first != (profiler.Span{}) && d.firstName == name {
		span = d.first
		d.first = profiler.Span{}
	} else if len(d.further) > 0 {
		span = d.further[name]
		delete(d.further, name)
	}
	return span
}

// end ends the span of a delivery, and those of its steps that are still open.
func (d *deliverySpans) end(took time.Duration, err error) {
	d.first.EndAfter(0, cmp.Or(err, profiler.ErrEnded))
	for _, span := range d.further {
		span.EndAfter(0, cmp.Or(err, profiler.ErrEnded))
	}
	d.span.EndAfter(took, err)
}

// failureOf returns the error that a call reports at the end of a delivery, effect or step, or nil.
func failureOf(c *ledger.Call) error {
	if c.Mode == ledger.Completed || c.Mode == ledger.Unknown {
		return nil
	}
	return errors.New(cmp.Or(c.Error, string(c.Mode)))
}
