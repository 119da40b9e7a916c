package delivery

import "context"

// Bridge gives adapters what they need of a *profiler.Step, and what must not become part of its public API. Package
// profiler sets this variable, because it imports this package.
var Bridge interface {
	Prepare(ctx context.Context, step any) (cluster string, _ error)
	Keyless(ctx context.Context, step any) (_ context.Context, end func())
	// Dial returns a ledger.Caller. That package imports this one, so ledger.CallerOf adds the type.
	Dial(ctx context.Context, step any) (caller any, _ error)
}

// Prepare checks that step, a *profiler.Step, can deliver messages, and in warm standby waits for mastership. It
// returns the name of the cluster. The adapter for Kafka of release 0.5.0 calls it too.
func Prepare(ctx context.Context, step any) (cluster string, _ error) {
	return Bridge.Prepare(ctx, step)
}

// Keyless returns a context in which effects run without a record, for a request to step that has no id. The caller has
// to call end after its handler.
func Keyless(ctx context.Context, step any) (_ context.Context, end func()) {
	return Bridge.Keyless(ctx, step)
}
