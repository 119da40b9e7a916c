package delivery

import "context"

// A rehearsal warns if a producer, a step that sends something, runs outside any effect. The adapters that add hooks to
// a client, such as an HTTP transport or a gRPC interceptor, are exempt from this check. That is because they report
// every call of the client as a producer, including reads that a handler may safely repeat.

type producerCheckKey struct{}

// WithProducerCheck returns a context in which producers are checked. A rehearsal passes it to the handler.
func WithProducerCheck(ctx context.Context) context.Context {
	return context.WithValue(ctx, producerCheckKey{}, true)
}

// WithoutProducerCheck returns a context in which producers are not checked. An adapter that adds hooks to a client
// uses it, so that a rehearsal does not warn about the client's calls. Outside a rehearsal the result is ctx itself,
// which may be nil.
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
