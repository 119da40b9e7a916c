// Package profiler lets a program go on with its messages on another machine if this one fails. It is the profiler of
// Interlok's failover: the hooks around workflow, service and producer, which write the state of each message to
// FAILOVER_CACHE. It needs nothing but the standard library.
//
// Most programs need five names, in this order: [Connect], [Profiler.Workflow], [Step.Deliver], [Effect] and
// [Permanent].
//
// A program that is started with `interlok-ha run -- PROGRAM` calls [Connect], passes each message to [Step.Deliver],
// and puts each action outside the program, which Interlok calls a producer, into an [Effect]:
//
//	p, err := profiler.Connect(ctx)
//	if err != nil {
//		return err
//	}
//	orders := p.Workflow("orders")
//	return orders.Deliver(ctx, "o-17", func(ctx context.Context) error {
//		_, err := profiler.Effect(ctx, "charge", "", func(ctx context.Context, key string) (string, error) {
//			return bank.Charge(ctx, "o-17", key)
//		})
//		return err
//	})
//
// The handler runs from its beginning at each delivery, but every master skips an effect once its end is committed. An
// effect that has failed or was interrupted runs again with the same key, by which its receiver has to recognise the
// repetition. The example of [Undo] refunds a charge if the order cannot be shipped.
//
// A program that runs by itself gets its profiler from [github.com/interlok-ha/interlok-ha/ha]. The program
// [examples/parts] wires one by hand, with all other parts of the design.
//
// # Delivering messages
//
// Acknowledge the message to its source if the error is nil or permanent, and otherwise have it delivered again. If
// your source does not deliver again, but your database has the messages, run [Step.Resume] too. [Graceful] lets a
// delivery finish during a planned stop. [Remember] changes the seven days for which a done message is recognised.
// [Each] splits a message into parts, such as a file's rows, and [Attempts] sets a message aside that keeps failing.
//
// The adapters httphook.Middleware, grpc.Deliver, franz.Consume, natshook.Consume, watermill.Deliver and folder.Consume
// call Deliver for HTTP, gRPC, Kafka, NATS, other brokers and files. Package profilertest plays a takeover in a test.
// Choose package flow instead if the cluster is to store the input of the work, and to run its timers.
//
// # Workflows, services and producers
//
// [Step.Do], [Step.Begin] and [Wrap] run a function as one of the hook points. A [Profiler.Workflow] keeps its message
// in flight. A [Profiler.Producer] begins only when its start is committed, so the next master knows what may have been
// published. A [Profiler.Service] only times a piece of code for `interlok-ha profile`, also inside a delivery.
//
// These hooks skip no step. A new master gets the unfinished messages from [Inherited], and the program decides what is
// left to do for each. [Once] and [Dedupe] skip a message that is done.
//
// Both kinds of messages are stored by the same ledger. A [Plugin] receives the events of their steps, for metrics,
// logs and traces.
//
// The files are:
//   - deliver*.go: Deliver, Effect, Undo, Each and Resume
//   - hook*.go: Do, Begin, Wrap, their options, and their calls of the ledger
//   - span*.go: the events of a step, and their buffers
//   - plugin_*.go: events, and the plugins that receive them
//   - profiler.go, connect*.go, step.go, scope.go, lease.go, label.go, duplicate.go, error_text.go: what all hooks use
//   - example_*_test.go, examples_test.go, small_test.go: examples, and tests of several parts
//
// [examples/parts]: https://github.com/interlok-ha/interlok-ha/tree/main/examples/parts
package profiler
