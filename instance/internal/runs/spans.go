package runs

import (
	"context"
	"errors"

	"github.com/interlok-ha/interlok-ha/internal/escape"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// maxNames limits how many names of workflows and steps the plugins see, because a step's name may contain an id.
const maxNames = 4096

// spans reports runs and steps to the plugins of the profiler. A run is one message for as long as a master has it.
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
}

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
	ctx, sp := s.steps[n].Begin(ctx, key)
	return span{ctx, sp}
}

// end reports the end, as a failure if there is a text.
func (s *span) end(failure string) {
	var err error
	if failure != "" {
		err = errors.New(failure)
	}
	s.End(&err)
	*s = span{}
}
