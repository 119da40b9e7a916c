package profiler_test

import (
	"context"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestRulesOfAProducerInsideADelivery(t *testing.T) {
	showRule(t, "outside any effect it is refused, and the log says so once", func(r *rig) {
		mail := func(ctx context.Context) error { return r.p.Producer("mail").Do(ctx, "", r.never) }
		r.contains(r.deliver(mail), "inside profiler.Effect")
		r.contains(r.log.String(), `the producer "mail" does not run`)

		r.log.Reset()
		r.contains(r.deliver(mail), "inside profiler.Effect")
		r.equal(r.log.String(), "")
	})

	showRule(t, "a handler cannot end its message by ignoring the refusal, or by making it permanent", func(r *rig) {
		for _, convert := range []func(error) error{func(error) error { return nil }, profiler.Permanent} {
			err := r.deliver(func(ctx context.Context) error {
				return convert(r.p.Producer("mail").Do(ctx, "", r.never))
			})
			r.contains(err, "inside profiler.Effect")
			r.equal(profiler.IsPermanent(err), false)
		}
	})

	showRule(t, "Begin returns the refusal, and the delivery fails even if the handler ignores it", func(r *rig) {
		r.contains(r.deliver(func(ctx context.Context) error {
			_, _, err := r.p.Producer("mail").Begin(ctx, "")
			r.contains(err, "inside profiler.Effect")
			return nil
		}), "inside profiler.Effect")
	})

	showRule(t, "it runs inside an effect, a part or an undo, and a service or a sender runs anywhere", func(r *rig) {
		mails := 0
		send := func(ctx context.Context) error {
			return r.p.Producer("mail").Do(ctx, "", func(context.Context) error { mails++; return nil })
		}
		sendRow := func(ctx context.Context, _ string, _ int) error { return send(ctx) }

		r.equal(r.deliver(func(ctx context.Context) error {
			r.equal(r.p.Service("check").Do(ctx, "", succeed), nil)
			r.equal(send(delivery.WithoutProducerCheck(ctx)), nil)
			r.equal(effect(ctx, "with its own context", "", send), nil)
			r.equal(effect(ctx, "with the handler's", "", func(context.Context) error { return send(ctx) }), nil)
			r.equal(profiler.Each(ctx, "rows", upTo(1), 1, sendRow), nil)
			return undoWith(ctx, "apology", send)
		}), nil)
		r.equal(mails, 5)
	})
}
