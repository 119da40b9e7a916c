package runs

import (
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

// spans reports runs and steps to the plugins of the profiler, which see all attempts of a run in one term as one
// message. Its counter is that of the profile; see tries.go.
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

	// began is when the first attempt of a run began, which may have been in an earlier term.
	began time.Time
	// spent is used only in the span of a run.
	spent spentTime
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
	sp := span{ctx: ctx}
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

// end reports the end of the span to the plugins, as a failure unless the text is empty.
func (s *span) end(failure string) {
	var err error
	if failure != "" {
		err = errors.New(failure)
	}

	if s.endSpan != nil {
		s.endSpan(time.Since(s.began), err)
	}
	*s = span{}
}

// VisitRunning visits the runs that have not ended, and their steps in progress.
func (e *Engine) VisitRunning(visit meter.Visitor) {
	t := e.current()
	if t == nil || e.cfg.Counter == nil {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	now := time.Now()
	for _, r := range t.runs {
		if !r.ended {
			visit(r.soFar(now))
		}
	}
	for _, a := range t.attempts {
		for slot, s := range a.steps {
			if !s.began.IsZero() {
				name := meter.OfStep(a.run.queue.name, escape.Text(nameOf(slot), ""), record.Producer)
				visit(meter.Run{Name: name, Took: now.Sub(s.began)})
			}
		}
	}
}

// soFar describes a run that has not ended for the profile.
func (r *run) soFar(now time.Time) meter.Run {
	run := meter.Run{Name: meter.OfWorkflow(r.queue.name), Took: now.Sub(time.UnixMilli(r.created))}
	if r.span.ctx == nil {
		// The run has had no attempt in this term, so the times of its steps are not loaded. If the run is sleeping,
		// all the time since its start counts as waiting.
		if r.heapPlace > 0 {
			run.Waited = run.Took
		}
		return run
	}

	spent := r.span.spent
	if a := r.attempt; a != nil { // A step in progress is in no event yet.
		var longest time.Duration
		for _, s := range a.steps {
			if !s.began.IsZero() {
				longest = max(longest, now.Sub(s.began))
			}
		}
		spent.inSteps += longest
	}

	spent.describe(&run, now)
	return run
}
