// Package profiler lets a program go on with its messages on another machine if this one fails, and reports how long
// their steps take. It needs nothing but the standard library.
//
// Put what Interlok calls a producer into an [Effect], which the next master skips once it has completed. A step from
// [Profiler.Producer] only reports, and runs again after a takeover.
//
// In the design of Interlok's failover, this package is the profiler: the hooks around workflow, service and producer,
// which write the state of each message to FAILOVER_CACHE. The program [examples/mirrored] shows all parts of the
// design at work.
//
// Pass each message to [Step.Deliver], and put each action outside the program into an [Effect]. The handler runs from
// its beginning at each delivery, but every master skips an effect once its end is committed. This handler charges an
// order once, and refunds it with [Undo] if it cannot be shipped:
//
//	func handle(ctx context.Context) (err error) {
//		undoCtx := ctx // a timeout or an errgroup below may replace ctx, and end it before the refund
//		order := profiler.ID(ctx)
//		receipt, err := profiler.Effect(ctx, "charge", "", func(ctx context.Context, key string) (string, error) {
//			return bank.Charge(ctx, order, key)
//		})
//		if err != nil {
//			return err
//		}
//		defer func() {
//			if profiler.IsPermanent(err) {
//				refund := func(ctx context.Context, key string) error { return bank.Refund(ctx, receipt, key) }
//				err = errors.Join(err, profiler.Undo(undoCtx, "refund", "", refund))
//			}
//		}()
//		_, err = profiler.Effect(ctx, "ship", "", func(ctx context.Context, key string) (any, error) {
//			err := carrier.Ship(ctx, order, key)
//			if errors.Is(err, errSoldOut) {
//				return nil, profiler.Permanent(err) // another try would not help
//			}
//			return nil, err
//		})
//		return err
//	}
//
// An effect that has failed or was interrupted runs again with the same key, by which its receiver has to recognise the
// repetition.
//
// # Delivering messages
//
// A program that is started with `interlok-ha run -- PROGRAM` gets its profiler from [Connect]. A program that runs by
// itself gets it from [github.com/interlok-ha/interlok-ha/ha], whose package comment shows how. Then:
//
//	orders := p.Workflow("orders")
//	err := orders.Deliver(ctx, "o-17", handle)
//
// Acknowledge the message to its source if the error is nil or permanent, and otherwise have it delivered again. If
// your source does not deliver again, run [Step.Resume] too. [Graceful] lets a delivery finish during a planned stop.
// [Remember] says for how long a done message has to be recognised. [Each] splits a message into parts, such as the
// rows of a file, and [Attempts] sets a message aside that keeps failing.
//
// The adapters httphook.Middleware, grpc.Deliver, franz.Consume, natshook.Consume, watermill.Deliver and folder.Consume
// call Deliver for HTTP, gRPC, Kafka, NATS, other brokers and files. Package profilertest plays a takeover in a test.
// Choose package flow instead if the cluster is to store the input of the work, and to run its timers.
//
// # Hooks that only report
//
// [Step.Do], [Step.Begin] and [Wrap] report that a step has begun, and how it has ended. Inside a delivery, use them
// with a [Profiler.Service] to time a piece of code for `interlok-ha profile`. A [Plugin] receives these reports too.
//
// With [Once], [Dedupe], [Fence] and [Inherited], they can also track whole messages, as [Step] describes. They then
// skip at most a message that is done, and the program has to work out what is left of the others. A new program uses
// Deliver and Effect instead.
//
// The files are:
//   - deliver*.go: Deliver, Effect, Undo, Each and Resume
//   - report_*.go: the hooks that only report
//   - plugin_*.go: events, and the plugins that receive them
//   - profiler.go, connect*.go, step.go, scope.go, lease.go: what both kinds of hooks use
//   - example_*_test.go, examples_test.go, small_test.go: examples, and tests of several parts
//
// [examples/mirrored]: https://github.com/interlok-ha/interlok-ha/tree/main/examples/mirrored
package profiler
