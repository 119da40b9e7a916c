package profiler_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestRulesOfAFencedStep(t *testing.T) {
	showRule(t, "of any kind, it waits for the commit", func(r *rig) {
		r.cluster.BeforeCommit = func() error { return errNoQuorum }
		ctx, _, _ := r.orders.Begin(r.Context(), "o-1")
		r.wantError(r.p.Service("send", profiler.Fence()).Do(ctx, "", r.never), errNoQuorum)
		mails := r.p.Workflow("mails", profiler.Fence(), profiler.Again())
		r.wantError(mails.Do(r.Context(), "m-1", r.never), errNoQuorum)
	})

	showRule(t, "its context has the lease, and ends with the step", func(r *rig) {
		ctx, _, _ := r.orders.Begin(r.Context(), "o-1")
		ctx, span, _ := r.p.Producer("send", profiler.Fence()).Begin(ctx, "")
		until, ok := profiler.Lease(ctx)
		r.equal(ok && until.After(time.Now()), true)
		r.equal(ctx.Err(), nil)

		span.End(nil)
		r.equal(ctx.Err(), context.Canceled)
	})

	showRule(t, "its context ends at a cancel, and with the term", func(r *rig) {
		send := r.p.Producer("send", profiler.Fence())
		cancelled, _, _ := send.Begin(r.Context(), "m-1")
		deposed, _, _ := send.Begin(r.Context(), "m-2")

		r.equal(r.ledger.Cancel("m-1"), nil)
		r.wantError(context.Cause(cancelled), delivery.ErrCancelled)
		r.equal(deposed.Err(), nil)

		r.ledger.End()
		r.wantError(context.Cause(deposed), ledger.ErrNotMaster)
	})

	showRule(t, "if its Timeout passes during the commit, it does not run, and leaves no doubt", func(r *rig) {
		r.cluster.BeforeCommit = func() error { time.Sleep(2 * time.Second); return nil }
		send := r.p.Producer("send", profiler.Fence(), profiler.Timeout(time.Second))
		err := r.orders.Do(r.Context(), "o-1", func(ctx context.Context) error { return send.Do(ctx, "", r.never) })
		r.wantError(err, context.DeadlineExceeded)
		r.equal(r.store.steps, "")
	})

	showRule(t, "if it fails after its lease has expired, the message stays in flight", func(r *rig) {
		_ = r.orders.Do(r.Context(), "o-1", func(ctx context.Context) error {
			return r.p.Producer("send", profiler.Fence()).Do(ctx, "", func(ctx context.Context) error {
				r.store.isStalled = true
				defer func() { r.store.isStalled = false }()
				return ctx.Err()
			})
		})
		r.equal(r.stage(), record.StageActive)
	})

	showRule(t, "outside of any workflow it is a message of its own, and needs an id", func(r *rig) {
		send := r.p.Producer("send", profiler.Fence())
		r.wantError(send.Do(r.Context(), "", r.never), profiler.ErrNoID)

		r.equal(send.Do(r.Context(), "m-1", func(context.Context) error {
			r.equal(r.stage(), record.StageActive)
			return nil
		}), nil)
		r.equal(r.stage(), record.StageDone)
		r.equal(r.record().Workflow, "send")
	})

	showRule(t, "after its workflow it is refused, unless it has an id of its own", func(r *rig) {
		ctx, span, _ := r.orders.Begin(r.Context(), "o-1")
		span.End(nil)

		send := r.p.Producer("send", profiler.Fence())
		r.wantError(send.Do(ctx, "o-1", r.never), profiler.ErrEnded)
		r.equal(send.Do(ctx, "p-1", succeed), nil)
		r.equal(r.ledger.Completed("send", "p-1"), true)
	})

	showRule(t, "if it outlives a failed workflow, the next attempt has to wait for it", func(r *rig) {
		ctx, workflow, _ := r.orders.Begin(r.Context(), "o-1")
		ctx, send, _ := r.p.Producer("send", profiler.Fence()).Begin(ctx, "")
		workflow.End(new(errClosed))

		once := r.p.Workflow("orders", profiler.Once())
		r.wantDuplicate(once.Do(r.Context(), "o-1", r.never), false)
		r.equal(ctx.Err(), nil)

		send.End(nil)
		r.equal(r.stage(), record.StageFailed)
		r.equal(once.Do(r.Context(), "o-1", succeed), nil)
	})
}

func TestFencedStepIsRefusedWithoutALedger(t *testing.T) {
	p, _ := profiler.New(profiler.Config{})
	ctx, _, _ := p.Workflow("orders").Begin(t.Context(), "o-1")
	for _, s := range []*profiler.Step{p.Producer("send", profiler.Fence()), p.Workflow("mails", profiler.Fence())} {
		wantText(t, s.Do(ctx, "m-1", forbidden), "profiler.Connect")
	}
}

var errRan = errors.New("it ran")

func forbidden(context.Context) error { return errRan }
