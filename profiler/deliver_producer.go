package profiler

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// A handler runs from its beginning at each delivery, and only its effects are skipped. So a producer outside any
// effect would send once more each time, and is refused.

var errNoEffect = errors.New("it would send again with each delivery of its message; call it inside profiler.Effect, " +
	"or make it a Service if it only needs to be timed")

// checkProducer returns an error if s would publish outside any effect of the delivery. It also logs the first refusal
// of each step, because a goroutine that has outlived the handler may have nobody to return the error to.
func (a *attempt) checkProducer(ctx context.Context, s *Step) error {
	if a.mayRun(ctx, s) {
		return nil
	}

	err := fmt.Errorf("profiler: the producer %.64q does not run: %w", s.name, errNoEffect)
	if _, warned := s.profiler.warnedOfProducer.LoadOrStore(s.name, nil); !warned {
		slog.Warn(err.Error(), "workflow", a.workflow.name, "id", a.id)
	}
	return err
}

// mayRun reports whether s publishes nothing, is one of this project's senders, or may be inside an effect.
func (a *attempt) mayRun(ctx context.Context, s *Step) bool {
	if s.fenced {
		return a.inEffect(ctx)
	}
	if s.kind != Producer || !delivery.HasProducerCheck(ctx) || a.effectIn(ctx) != nil {
		return true
	}

	// The function of an effect may pass on the handler's context in place of its own.
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.effects.hasPermitted()
}

// failIfProducerRefused is called when a step certainly does not run because of err. If that is the refusal of
// checkProducer, the delivery cannot succeed. Otherwise a handler that ignores the error, or marks it as permanent,
// would end its message without the send.
func failIfProducerRefused(ctx context.Context, err error) {
	if a, _ := ctx.Value(attemptKey{}).(*attempt); a != nil && errors.Is(err, errNoEffect) {
		a.refuse(err)
	}
}
