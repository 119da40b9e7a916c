package delivery

import "context"

// A rehearsal warns if a producer, a step that sends something, runs outside any effect. Some adapters, such as the
// hooks for an HTTP or gRPC client, report every call as a producer, even a read that is safe to repeat. Their calls
// are exempt from the check, because the warning would often be wrong.

type producerCheckKey struct{}

// WithProducerCheck returns a context in which producers are checked. A rehearsal passes it to the handler.
func WithProducerCheck(ctx context.Context) context.Context {
	return context.WithValue(ctx, producerCheckKey{}, true)
}

// WithoutProducerCheck returns a context in which producers are not checked. An adapter that adds hooks to a client
// uses it, so that a rehearsal does not warn about the client's calls. If ctx is nil or has no such check, the function
// returns ctx unchanged.
func WithoutProducerCheck(ctx context.Context) context.Context {
	if ctx == nil || !HasProducerCheck(ctx) {
		return ctx
	}
	return context.WithValue(ctx, producerCheckKey{}, false)
}

// HasProducerCheck reports whether producers that are called with ctx are checked; see [WithProducerCheck].
func HasProducerCheck(ctx context.Context) bool {
	isChecked, _ := ctx.Value(producerCheckKey{}).(bool)
	return isChecked
}
