package steps

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// unknownTime is the ledger.Call.Took of a step that was reported only by its end, and without a duration.
const unknownTime = -1

var errRedelivered = errors.New("the message was delivered again")

// deliverySpans holds the profiler's spans for a delivery or a reported message in progress.
type deliverySpans struct {
	ctx      context.Context
	span     profiler.Span
	workflow string
	isReport bool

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
	name stepName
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
		s.beginSpans(c, d)
	case d == nil, c.Op == ledger.OpEffect && codec.IsUndoEntry(c.Effect, c.EffectID):
		// The delivery has no span, or the effect is only the ledger's internal record of an undo.
	case c.Op == ledger.OpEffect:
		d.begin(name, s.repeatedStep(&s.lastProducer, stepName{kind: admin.StepProducer, name: c.Effect}))
	case c.Op == ledger.OpPublish && !d.has(name): // A program may repeat the start of a producer.
		d.begin(name, s.repeatedStep(&s.lastProducer, stepName{admin.StepProducer, c.Step, c.Instance}))
	case c.Op == ledger.OpStep && c.Mode == admin.StepWorkflow: // A workflow inside another one counts as a service.
		d.begin(name, s.tracker.names.step(stepName{admin.StepService, c.Step, c.Instance}))
	case c.Op == ledger.OpStep:
		d.begin(name, s.tracker.names.step(stepName{string(c.Mode), c.Step, c.Instance}))
	case c.Op == ledger.OpEnd:
		d.end(tookOf(c), failureOf(c))
		delete(s.open, c.Delivery)
		*d = deliverySpans{}
		endedDeliveries.Put(d)
	case isEnd(c.Op):
		d.take(name).EndAfter(tookOf(c), failureOf(c))
	}
}

// beginSpans begins the span of a workflow. replaced is the attempt that a second start replaces, or nil. The caller
// holds s.mu.
func (s *session) beginSpans(c *ledger.Call, replaced *deliverySpans) {
	if replaced != nil {
		replaced.end(0, errRedelivered)
	}

	d := endedDeliveries.Get().(*deliverySpans)
	step := s.repeatedStep(&s.lastWorkflow, stepName{admin.StepWorkflow, c.Workflow, c.Instance})
	d.ctx, d.span = step.BeginPayload(ledger.Apart, c.Message, c.Payload)
	d.workflow = c.Workflow
	d.isReport = c.IsReport()
	s.open[c.Delivery] = d
}

// repeatedStep returns the profiler's step with this name, and needs no lookup if last has it. It updates last.
func (s *session) repeatedStep(last *namedStep, name stepName) *profiler.Step {
	if last.step == nil || last.name != name {
		*last = namedStep{name, s.tracker.names.step(name)}
	}
	return last.step
}

// has reports whether a span with this name is open.
func (d *deliverySpans) has(name spanName) bool {
	_, isFurther := d.further[name]
	return isFurther || (d.first != (profiler.Span{}) && d.firstName == name)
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

// tookOf returns the duration that a call reports, for the plugins. To them 0 means that it is unknown.
func tookOf(c *ledger.Call) time.Duration {
	if c.Took == unknownTime {
		return 0
	}
	return max(c.Took, time.Nanosecond)
}

// failureOf returns the error that a call reports at the end of a delivery, effect or step, or nil.
func failureOf(c *ledger.Call) error {
	if c.Mode == ledger.Completed || c.Mode == ledger.Unknown {
		return nil
	}
	return errors.New(cmp.Or(c.Error, string(c.Mode)))
}
