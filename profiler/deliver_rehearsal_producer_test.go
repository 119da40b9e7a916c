package profiler_test

import (
	"context"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/interlok-ha/interlok-ha/internal/ledger/memory"
	"github.com/interlok-ha/interlok-ha/profiler"
)

const bareProducer = `the producer "mail" runs outside any effect`

func TestRehearsalWarnsOnceOfAProducerOutsideAnEffect(t *testing.T) {
	onStage(t, func(s *stage) {
		s.deliverTwo(func(ctx context.Context) error {
			_ = s.profiler.Producer("mail").Do(ctx, "", succeed)
			return s.chargeAndShip(ctx)
		})
		s.wantLog(bareProducer, 1)
		s.wantLog("WARN", 1)
	})
}

func TestRehearsalWarnsOfAProducerBesideAnEffect(t *testing.T) {
	onStage(t, func(s *stage) {
		_ = s.deliver(func(ctx context.Context) error {
			var group errgroup.Group
			group.Go(func() error { return s.effects(ctx, "charge") })

			time.Sleep(time.Second / 2) // The effect is running now, unless it is skipped.
			_ = s.profiler.Producer("mail").Do(ctx, "", succeed)
			return group.Wait()
		})
		s.wantLog(bareProducer, 1)
	})
}

func TestRehearsalAcceptsAProducerInsideAnEffectAndAServiceAnywhere(t *testing.T) {
	onStage(t, func(s *stage) {
		send := func(ctx context.Context) error { return s.profiler.Producer("mail").Do(ctx, "", succeed) }
		sendWithKey := func(ctx context.Context, _ string) error { return send(ctx) }
		sendRow := func(ctx context.Context, _ string, _ int) error { return send(ctx) }

		err := s.deliver(func(ctx context.Context) error {
			_ = s.profiler.Service("check").Do(ctx, "", succeed)
			_ = effect(ctx, "with its own context", "", send)
			_ = effect(ctx, "with the handler's context", "", func(context.Context) error { return send(ctx) })
			_ = profiler.Each(ctx, "rows", upTo(2), 1, sendRow)
			return profiler.Undo(ctx, "apology", "", sendWithKey)
		})
		if err != nil {
			s.Errorf("Deliver = %v, want nil", err)
		}
		s.wantLog("WARN", 0)
	})
}

func TestOnlyARehearsalWarnsOfAProducer(t *testing.T) {
	onStage(t, func(s *stage) {
		s.profiler, s.ledger = masterOf(new(memory.Cluster), false)
		err := s.deliver(func(ctx context.Context) error { return s.profiler.Producer("mail").Do(ctx, "", succeed) })
		s.wantDone(err, 1, 0)
		s.wantLog("WARN", 0)
	})
}
