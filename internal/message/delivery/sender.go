package delivery

import "context"

// Inside a delivery, a producer is refused unless it runs within an effect. The senders of this project, such as the
// hooks for an HTTP or gRPC client, are exempt, because they report every call, even a read that is safe to repeat.

type senderKey struct{}

// WithoutProducerCheck returns the context with which a sender begins its step. It returns nil for nil.
func WithoutProducerCheck(ctx context.Context) context.Context {
	if ctx == nil {
		return nil
	}
	return context.WithValue(ctx, senderKey{}, true)
}

// HasProducerCheck reports whether ctx does not come from [WithoutProducerCheck].
func HasProducerCheck(ctx context.Context) bool { return ctx.Value(senderKey{}) == nil }
