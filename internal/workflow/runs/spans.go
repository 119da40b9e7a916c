package runs

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// SpanKind says what a span measures.
type SpanKind int

// These are the kinds of spans.
const (
	RunSpan SpanKind = iota
	StepSpan
)

// SpanSource reports to the plugins of a profiler that a run or a step begins. key is the key of the run. It returns
// the context for the steps of a run, and the function that reports the end. The engine makes one call at a time.
type SpanSource func(ctx context.Context, kind SpanKind, name, key string) (context.Context, EndSpan)

// EndSpan reports that a run or a step has ended after this time.
type EndSpan func(took time.Duration, err error)

// spans reports runs and steps to the profile, and to the plugins of the profiler. The plugins see all attempts of a
// run in one term as one message.
type spans struct {
	source  SpanSource
	counter meter.Counter
}

// newSpans returns the spans of a term. Both arguments may be nil.
func newSpans(open func() SpanSource, counter meter.Counter) spans {
	if counter == nil {
		counter = meter.Discard{}
	}
	if open == nil {
		return spans{counter: counter}
	}
	return spans{source: open(), counter: counter}
}

// span is a run or a step that has begun. The zero value has ended.
type span struct {
	ctx     context.Context
	endSpan EndSpan // It is nil without plugins.

	counter meter.Counter
	name    meter.Name
	// began is when the first attempt of a run began, which may have been in an earlier term.
	began time.Time
}

// beginRun reports the start of the run with this key. first is the result of [firstAttempt].
func (s *spans) beginRun(workflow, key string, first time.Time) span {
	sp := s.begin(context.Background(), RunSpan, workflow, key)
	sp.name = meter.OfWorkflow(workflow)
	sp.began = cmp.Or(first, sp.began)
	return sp
}

// beginStep reports the start of a step of the run with this span and key.
func (s *spans) beginStep(run *span, name, key string) span {
	sp := s.begin(run.ctx, StepSpan, name, key)
	sp.name = meter.OfStep(run.name.Workflow, escape.Text(name, ""), record.Producer)
	return sp
}

// skip counts a start of a run that exists already. A parent starts its child again in each attempt, which does not
// count.
func (s *spans) skip(n flowapi.Run) {
	if !n.Child {
		s.counter.Skip(meter.OfWorkflow(n.Workflow))
	}
}

// begin reports the start of a run or a step to the plugins. key is the key of the run.
func (s *spans) begin(ctx context.Context, kind SpanKind, name, key string) span {
	sp := span{ctx: ctx, counter: s.counter}
	if s.source != nil {
		sp.ctx, sp.endSpan = s.source(ctx, kind, name, key)
	}
	sp.began = time.Now()
	return sp
}

// firstAttempt returns when a run began to work, or the zero time if it has not. A retry after its end counts anew.
func firstAttempt(events []Event) (at time.Time) {
	for i := range events {
		switch e := &events[i]; {
		case e.Type == EventRetried:
			at = time.Time{}
		case e.Type == EventAttempt && at.IsZero():
			at = time.UnixMilli(e.At)
		}
	}
	return at
}

// end reports the end of the span, as a failure unless the text is empty.
func (s *span) end(failure string) {
	if s.counter != nil {
		s.counter.Count(s.name, time.Since(s.began), failure != "")
	}
	s.leave(failure)
}

// leave is like end, but only for the plugins. It is for a run that the next master continues, and will count.
func (s *span) leave(failure string) {
	var err error
	if failure != "" {
		err = errors.New(failure)
	}

	if s.endSpan != nil {
		s.endSpan(time.Since(s.began), err)
	}
	*s = span{}
}

// VisitRunning visits the runs and steps that have begun in this term, and have not ended.
func (e *Engine) VisitRunning(visit meter.Visitor) {
	t := e.current()
	if t == nil {
		return
	}

	now := time.Now()
	visitIfOpen := func(s *span) {
		if s.counter != nil {
			visit(s.name, now.Sub(s.began))
		}
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.runs {
		visitIfOpen(&r.span)
	}
	for _, a := range t.attempts {
		for _, s := range a.steps {
			visitIfOpen(&s.span)
		}
	}
}
