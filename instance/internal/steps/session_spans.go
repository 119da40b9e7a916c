package steps

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// unknownTime is the duration of a step that was reported only by its end, and without a duration.
const unknownTime = -1

var errRedelivered = errors.New("the message was delivered again")

// deliverySpans holds the profiler's spans for a delivery or a reported message in progress.
type deliverySpans struct {
	ctx  context.Context
	span profiler.Span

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
func (s *session) updateSpan(c call.Call) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noteRehearsal(c)

	switch c := c.(type) {
	case *call.Begin:
		s.beginSpans(c.Delivery, stepName{kind: admin.StepWorkflow, name: c.Workflow}, c.Message, nil)
	case *call.BeginReport:
		s.beginSpans(c.Delivery, stepName{admin.StepWorkflow, c.Workflow, c.Instance}, c.Message, c.Payload)
	default:
		if number, ok := call.DeliveryOf(c); ok && s.open[number] != nil {
			s.updateInnerSpan(s.open[number], c)
		}
	}
}

// updateInnerSpan is like updateSpan for a call of the delivery d. The caller holds s.mu.
func (s *session) updateInnerSpan(d *deliverySpans, c call.Call) {
	switch c := c.(type) {
	case *call.Effect:
		step := s.repeatedStep(&s.lastProducer, stepName{kind: admin.StepProducer, name: c.Name})
		d.begin(spanName{effect: c.Name, id: c.ID}, step)
	case *call.Publish:
		if name := (spanName{run: c.Run}); !d.has(name) { // A program may repeat the start of a producer.
			d.begin(name, s.repeatedStep(&s.lastProducer, stepName{admin.StepProducer, c.Name, c.Instance}))
		}
	case *call.Step:
		name := stepName{c.Kind, c.Name, c.Instance}
		if c.Kind == admin.StepWorkflow { // A workflow inside another one counts as a service.
			name.kind = admin.StepService
		}
		d.begin(spanName{run: c.Run}, s.tracker.names.step(name))
	case *call.EffectEnd:
		d.take(spanName{effect: c.Name, id: c.ID}).EndAfter(shownTime(c.Took), failureOf(c.Outcome, c.Error))
	case *call.StepEnd:
		d.take(spanName{run: c.Run}).EndAfter(shownTime(c.Took), failureOf(c.Outcome, c.Error))
	case *call.PublishEnd:
		d.take(spanName{run: c.Run}).EndAfter(shownTime(c.Took), failureOf(c.Outcome, c.Error))
	case *call.End:
		d.end(shownTime(c.Took), failureOf(c.Outcome, c.Error))
		delete(s.open, c.Delivery)
		*d = deliverySpans{}
		endedDeliveries.Put(d)
	}
}

// beginSpans begins the span of a workflow, and ends that of an attempt which it replaces. The caller holds s.mu.
func (s *session) beginSpans(number uint64, workflow stepName, id string, payload []byte) {
	if replaced := s.open[number]; replaced != nil {
		replaced.end(0, errRedelivered)
	}

	d := endedDeliveries.Get().(*deliverySpans)
	step := s.repeatedStep(&s.lastWorkflow, workflow)
	d.ctx, d.span, _ = step.BeginPayload(ledger.Apart, id, payload) // A step with Stored is never refused.
	s.open[number] = d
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
	_, span, _ := step.Begin(d.ctx, "") // A step with Stored is never refused.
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

// shownTime returns the duration that a call reports, for the plugins. To them 0 means that it is unknown.
func shownTime(took time.Duration) time.Duration {
	if took == unknownTime {
		return 0
	}
	return max(took, time.Nanosecond)
}

// failureOf returns the error that a call reports at the end of a delivery, effect or step, or nil.
func failureOf(outcome call.Outcome, text string) error {
	if outcome == call.Completed || outcome == call.Unstored {
		return nil
	}
	return errors.New(cmp.Or(text, string(outcome)))
}
