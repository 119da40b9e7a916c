package profiler_test

import (
	"context"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// parentPlugin records the parent of each step, by the step's name.
type parentPlugin map[string]uint32

func (p parentPlugin) Observe(batch []profiler.Event) {
	for _, e := range batch {
		p[e.Step.Name()] = e.Parent
	}
}

func TestRulesOfInnerSteps(t *testing.T) {
	showRule(t, "the record lists them, except for effects and for workflows with another id", func(r *rig) {
		r.inside(func(ctx context.Context) {
			_ = r.p.Producer("send").Do(delivery.WithoutProducerCheck(ctx), "parcel-1", succeed)
			_ = r.p.Workflow("same").Do(ctx, "o-1", returning(errClosed))
			_ = r.p.Workflow("empty").Do(ctx, "", returning(errClosed))
			_ = r.p.Workflow("other").Do(ctx, "o-2", returning(errClosed))
			_ = shipping(succeed)(ctx)
		})
		r.equal(r.store.steps, "producer send completed;workflow same failed;workflow empty failed;")
	})
	showRule(t, "one of an unknown kind counts as a service", func(r *rig) {
		for _, kind := range []profiler.Kind{profiler.Channel - 1, profiler.Producer + 1} {
			r.inside(func(ctx context.Context) { _ = r.p.Step(kind, "odd").Do(ctx, "", returning(errClosed)) })
			r.equal(r.store.steps, "service odd failed;")
		}
	})
	showRule(t, "one that outlives the delivery runs, and has a message of its own if it has an id", func(r *rig) {
		var late context.Context
		r.inside(func(ctx context.Context) { late = context.WithoutCancel(ctx) })
		r.equal(r.p.Service("log").Do(late, "", succeed), nil)
		r.equal(r.p.Producer("send", profiler.Fence()).Do(late, "o-2", succeed), nil)
	})

	parents, ear := parentPlugin{}, new(profilertest.Ear)
	showRule(t, "a workflow and a step with Nest or Fence are the parents of the steps inside them", func(r *rig) {
		go func() { _ = r.p.Run(r.Context()) }()
		steps := []*profiler.Step{
			r.p.Service("plain"),
			r.p.Workflow("workflow"),
			r.p.Service("nest", profiler.Nest()),
			r.p.Producer("fence", profiler.Fence()),
		}
		_ = r.deliver(shipping(func(ctx context.Context) error {
			for _, s := range steps {
				inner := r.p.Service("in " + s.Name())
				r.equal(s.Do(ctx, "", func(ctx context.Context) error { return inner.Do(ctx, "", succeed) }), nil)
			}
			return nil
		}))
		profilertest.Ends(r.T, r.p, ear)
		for i, s := range steps {
			r.equal(parents["in "+s.Name()] != parents[s.Name()], i > 0)
		}
	}, parents, ear)
}
