package runs

import (
	"context"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// newOn returns an engine on a real cache, as an instance does.
func newOn(c *cache.Cache, cfg Config) *Engine {
	entries, err := c.Named(cache.DefaultName)
	if err != nil {
		panic(err)
	}

	cfg.Cache = c.Internal()
	cfg.Entries = entries
	cfg.Spec = func() Spec {
		s := entries.Spec()
		return Spec{MaxEntries: s.MaxEntries, HasLocalWrites: s.LocalPuts || s.LocalUpdates}
	}
	return New(cfg)
}

func (e *Engine) cache() cache.Internal { return e.cfg.Cache.(cache.Internal) }
func (e *Engine) entries() *cache.Named { return e.cfg.Entries.(*cache.Named) }

// plugins returns the value of Config.Spans that reports to a real profiler.
func plugins(p *profiler.Profiler) func() SpanSource {
	kinds := map[SpanKind]profiler.Kind{RunSpan: profiler.Workflow, StepSpan: profiler.Producer}
	begin := func(ctx context.Context, kind SpanKind, name, key string) (context.Context, EndSpan) {
		ctx, span, _ := p.Step(kinds[kind], name, profiler.Stored()).Begin(ctx, key)
		return ctx, span.EndAfter
	}
	return func() SpanSource { return begin }
}
