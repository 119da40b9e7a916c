package profiler_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// beginWoven begins a step as woven code does.
func beginWoven(ctx context.Context, s *profiler.Step) (context.Context, profiler.Span) {
	ctx, span, _ := s.Begin(context.WithValue(ctx, (*profiler.Step)(nil), s), "o-1")
	return ctx, span
}

func TestRulesOfAnInnerWorkflow(t *testing.T) {
	showRule(t, "if both are woven, the message ends with the last one", func(r *rig) {
		ctx, outer := beginWoven(r.Context(), r.orders)
		r.equal(r.producing(succeed)(ctx), nil)
		ctx, inner := beginWoven(ctx, r.p.Workflow("billing"))

		commits := r.countCommits()
		outer.End(nil)
		outer.End(new(errRan))
		r.equal(*commits, 1)
		r.equal(r.stage(), record.StageActive)

		r.equal(r.producing(succeed)(ctx), nil)
		r.equal(*commits, 2)
		inner.End(nil)
		r.equal(r.stage(), record.StageDone)
	})

	showRule(t, "its failure fails the message only if the outer one has returned before", func(r *rig) {
		ctx, outer := beginWoven(r.Context(), r.orders)
		_, inner := beginWoven(ctx, r.p.Workflow("billing"))
		inner.End(new(errRan))
		outer.End(nil)
		r.equal(r.stage(), record.StageDone)

		ctx, outer = beginWoven(r.Context(), r.orders)
		_, inner = beginWoven(ctx, r.p.Workflow("billing"))
		outer.End(nil)
		inner.End(new(errRan))
		r.equal(r.stage(), record.StageFailed)
	})

	showRule(t, "a wrapped message ends with its own workflow", func(r *rig) {
		ctx, outer, _ := r.orders.Begin(r.Context(), "o-1")
		beginWoven(ctx, r.p.Workflow("billing"))
		outer.End(nil)
		r.equal(r.stage(), record.StageDone)
	})

	showRule(t, "it is not refused if it begins while the outer one ends", func(r *rig) {
		ctx, outer, _ := r.orders.Begin(r.Context(), "o-1")

		// The end of a workflow does not overtake this producer, so it has not reached the ledger yet.
		committed := make(chan struct{})
		r.cluster.BeforeCommit = func() error { <-committed; return nil }
		go func() { _ = r.producing(succeed)(ctx) }()
		synctest.Wait()
		go outer.End(nil)
		synctest.Wait()

		result := make(chan error, 1)
		go func() { result <- r.p.Workflow("billing").Do(ctx, "o-1", forbidden) }()
		synctest.Wait()
		close(committed)
		r.equal(<-result, errRan)
	})
}
