package runs

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/escape"
	"github.com/interlok-ha/interlok-ha/internal/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// maxNames limits how many names of workflows and steps the plugins see, because a step's name may contain an id.
const maxNames = 4096

// spans reports runs and steps to the profile, and to the plugins of the profiler. The plugins see all attempts of a
// run in one term as one message.
type spans struct {
	profiler *profiler.Profiler
	counter  meter.Counter
	steps    map[spanName]*profiler.Step
}

// newSpans returns the spans of a term. Both arguments may be nil.
func newSpans(p *profiler.Profiler, counter meter.Counter) spans {
	if counter == nil {
		counter = meter.Discard{}
	}
	return spans{profiler: p, counter: counter, steps: map[spanName]*profiler.Step{}}
}

type spanName struct {
	kind profiler.Kind
	name string
}

// span is a run or a step that has begun. The zero value has ended.
type span struct {
	ctx context.Context
	profiler.Span

	counter meter.Counter
	name    meter.Name
	// began is when the first attempt of a run began, which may have been in an earlier term.
	began time.Time
}

// beginRun reports the start of the run with this key. first is the result of [firstAttempt].
func (s *spans) beginRun(workflow, key string, first time.Time) span {
	sp := s.begin(context.Background(), profiler.Workflow, workflow, key)
	sp.name = meter.OfWorkflow(workflow)
	sp.began = cmp.Or(first, sp.began)
	return sp
}

// beginStep reports the start of a step of the run with this span and key.
func (s *spans) beginStep(run *span, name, key string) span {
	sp := s.begin(run.ctx, profiler.Producer, name, key)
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
func (s *spans) begin(ctx context.Context, kind profiler.Kind, name, key string) span {
	n := spanName{kind, name}
	if s.steps[n] == nil && len(s.steps) >= maxNames {
		n.name = "(other)"
	}
	if s.steps[n] == nil {
		s.steps[n] = s.profiler.Step(kind, escape.Text(n.name, ""), profiler.Stored())
	}

	ctx, sp, _ := s.steps[n].Begin(ctx, key) // A step with Stored is never refused.
	return span{ctx: ctx, Span: sp, counter: s.counter, began: time.Now()}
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

	s.EndAfter(time.Since(s.began), err)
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
