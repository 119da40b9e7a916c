package hook

import (
	"context"
	"errors"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/ledger"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// Package weave copies package hook into programs that do not depend on the module interlok-ha. It omits this
// file, because the file imports package profiler from that module.

// boundProfiler is what [Context] stores in a context: a profiler, and a cache of the steps created in it.
type boundProfiler struct {
	p     *profiler.Profiler
	steps sync.Map // map from *Step to the *profiler.Step that reports for it
}

type boundKey struct{}

// Context returns a context that directs the steps inserted by `interlok-ha weave` to p. By default, they are
// reported over a socket to the interlok-ha process. In a program that uses node.Run, p should be the
// Profiler of the node.Master.
func Context(ctx context.Context, p *profiler.Profiler) context.Context {
	return context.WithValue(ctx, boundKey{}, &boundProfiler{p: p})
}

func init() { beginInProfiler = begin }

// boundByProfiler has a *boundProfiler for each *profiler.Profiler in whose deliveries a step of this package has run.
var boundByProfiler sync.Map

// boundTo returns the profiler of the delivery in ctx, or else the one from [Context], or nil.
func boundTo(ctx context.Context) *boundProfiler {
	b, _ := ctx.Value(boundKey{}).(*boundProfiler)
	p, _ := ctx.Value(ledger.ProfilerKey{}).(*profiler.Profiler)
	if p == nil || (b != nil && b.p == p) {
		return b
	}

	known, ok := boundByProfiler.Load(p)
	if !ok {
		known, _ = boundByProfiler.LoadOrStore(p, &boundProfiler{p: p})
	}
	return known.(*boundProfiler)
}

// begin starts a step in the profiler that ctx carries. It returns a nil Span if there is none.
func begin(ctx context.Context, s *Step, id func() string) (context.Context, *Span) {
	b := boundTo(ctx)
	if b == nil {
		return ctx, nil
	}

	ctx, span := b.step(s).Begin(ctx, messageID(id))
	sp := new(Span)
	if s.fenced && ctx.Err() != nil {
		sp.refused = context.Cause(ctx)
	}

	sp.endInProfiler = func(err *error, how string) {
		if how != "" {
			e := errors.New(how)
			err = &e
		}
		span.End(err)
	}
	return ctx, sp
}

// step returns the profiler's step that reports for s, and creates it on first use.
func (b *boundProfiler) step(s *Step) *profiler.Step {
	if made, ok := b.steps.Load(s); ok {
		return made.(*profiler.Step)
	}

	var opts []profiler.StepOption
	if s.fenced {
		opts = append(opts, profiler.Fence())
	}
	made, _ := b.steps.LoadOrStore(s, b.p.Step(profiler.ParseKind(s.kind), s.name, opts...))
	return made.(*profiler.Step)
}
