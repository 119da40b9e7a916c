package runs

import (
	"context"
	"errors"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/escape"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// maxNames limits how many names of workflows and steps the plugins see, because a step's name may contain an id.
const maxNames = 4096

// spans reports runs and steps to the plugins of the profiler. The plugins see all attempts of a run in one term as one
// message.
type spans struct {
	profiler *profiler.Profiler
	steps    map[spanName]*profiler.Step
}

type spanName struct {
	kind profiler.Kind
	name string
}

// span is a run or a step that has begun. The zero value has ended.
type span struct {
	ctx context.Context
	profiler.Span

	// began is set for a run whose first attempt was in an earlier term.
	began time.Time
}

// begin reports the start of a run or a step to the plugins. key is the key of the run.
func (s *spans) begin(ctx context.Context, kind profiler.Kind, name, key string) span {
	n := spanName{kind, name}
	if s.steps == nil {
		s.steps = map[spanName]*profiler.Step{}
	}

	if s.steps[n] == nil && len(s.steps) >= maxNames {
		n.name = "(other)"
	}
	if s.steps[n] == nil {
		s.steps[n] = s.profiler.Step(kind, escape.Text(n.name, ""), profiler.Stored())
	}

	ctx, sp, _ := s.steps[n].Begin(ctx, key) // A step with Stored is never refused.
	return span{ctx: ctx, Span: sp}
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
	var err error
	if failure != "" {
		err = errors.New(failure)
	}

	if s.began.IsZero() {
		s.End(&err)
	} else {
		s.EndAfter(time.Since(s.began), err)
	}
	*s = span{}
}
