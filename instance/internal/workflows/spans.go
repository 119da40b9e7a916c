package workflows

import (
	"context"

	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// maxSpanNames limits how many names of workflows and steps the plugins see, because a step's name may contain an id.
const maxSpanNames = 4096

// runSpans shows the runs and steps of one term to the plugins, as workflows and producers.
type runSpans struct {
	profiler *profiler.Profiler
	steps    map[spanName]*profiler.Step
}

type spanName struct {
	kind profiler.Kind
	name string
}

// newRunSpans returns the source of the spans of a new term.
func newRunSpans(p *profiler.Profiler) runs.SpanSource {
	return runSpans{profiler: p, steps: map[spanName]*profiler.Step{}}.begin
}

// begin is a [runs.SpanSource].
func (s runSpans) begin(ctx context.Context, kind runs.SpanKind, name, key string) (context.Context, runs.EndSpan) {
	n := spanName{kind: profiler.Producer, name: name}
	if kind == runs.RunSpan {
		n.kind = profiler.Workflow
	}

	if s.steps[n] == nil && len(s.steps) >= maxSpanNames {
		n.name = "(other)"
	}
	if s.steps[n] == nil {
		s.steps[n] = s.profiler.Step(n.kind, escape.Text(n.name, ""), profiler.Stored())
	}

	ctx, span, _ := s.steps[n].Begin(ctx, key) // A step with Stored is never refused.
	return ctx, span.EndAfter
}
