package adapter

import (
	"context"
	"sync/atomic"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// WatchOutside returns the context for a handler outside of any delivery, and a flag that is set if it calls an effect.
func WatchOutside(ctx context.Context) (context.Context, *atomic.Bool) {
	return delivery.WatchOutside(ctx)
}

// ResultRoom returns how many bytes of results the message in ctx can still store.
func ResultRoom(ctx context.Context) int { return delivery.ResultRoom(ctx) }

// WithoutProducerCheck returns the context with which a sender begins its step, also outside an effect.
func WithoutProducerCheck(ctx context.Context) context.Context {
	return delivery.WithoutProducerCheck(ctx)
}

// BeginSend makes the effect or handler in ctx wait for a send in the background, until end is called with its outcome.
// During that wait, hasten makes the client send at once. [delivery.BeginSend] explains handler.
func BeginSend(ctx, handler context.Context, hasten func(context.Context)) (end func(error)) {
	return delivery.BeginSend(ctx, handler, hasten).End
}
