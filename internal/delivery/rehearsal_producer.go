package delivery

import "context"

// A rehearsal warns of a producer that runs outside any effect. The transports and interceptors of the adapters are
// exempt, because they report every call of a client, including the reads that a handler may repeat.

type producerCheckKey struct{}

// WithProducerCheck returns the context for a rehearsed handler.
func WithProducerCheck(ctx context.Context) context.Context {
	return context.WithValue(ctx, producerCheckKey{}, true)
}

// WithoutProducerCheck returns the context with which a transport or an interceptor begins its step. Outside a
// rehearsal that is ctx itself, which may be nil.
func WithoutProducerCheck(ctx context.Context) context.Context {
	if ctx == nil || !HasProducerCheck(ctx) {
		return ctx
	}
	return context.WithValue(ctx, producerCheckKey{}, false)
}

// HasProducerCheck reports whether a rehearsal checks a producer that begins with ctx.
func HasProducerCheck(ctx context.Context) bool {
	isChecked, _ := ctx.Value(producerCheckKey{}).(bool)
	return isChecked
}
