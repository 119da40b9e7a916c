// Package watermill connects Watermill's routers and publishers to a profiler. It is a module of its own, so that only
// its users depend on Watermill.
//
// To have completed work skipped after a takeover, use the middleware [Deliver], and call [profiler.Effect] in your
// handler. Do not call [profiler.Step.Deliver] in a handler that returns messages: if their publish fails, the
// redelivery is skipped, and they are lost.
//
// The other two hooks only report, and the rest of this text is about them. Middleware wraps a handler, and Publisher
// wraps a publisher.
//
// # What an event means here
//
// The workflow of a message starts before its handler. The router publishes the messages
// that the handler returned, and acks, only after all middleware has returned. If the
// workflow ended with the handler, the message would be reported as done before its results
// are published. Therefore the workflow ends as
//
//   - Completed when the message is acked,
//   - Failed when the message is acked because PoisonQueue has poisoned it, so that
//     profiler.Once accepts it when it is requeued (the handler that poisoned it then
//     does not see the metadata handler_poisoned),
//   - Failed when the message is nacked after the handler, for example because the
//     returned messages could not be published,
//   - Failed at once when the handler returns an error, because nothing will be
//     published,
//   - Panicked or Exited at once when the handler panics or calls runtime.Goexit. The
//     panic or Goexit goes on to the router.
//
// The workflow ends with the ack or nack itself, and not with the message's context, for
// three reasons: gochannel delivers again with the same context after a nack, a preserved
// context never ends, and a router that is closing ends the context before the last message
// is published.
//
// From its handler's end until its ack, each message has a goroutine that waits. So the
// workflow's end is reported a moment after the ack. A program that stops should wait until
// the profiler's Stats show no open messages. Otherwise its last messages may be reported as
// in flight. A message that comes from a subscriber without a router and is never acked stays
// in flight, and its goroutine stays too.
//
// If a message has profiler.Once or a fence, its end is committed before the ack, and it is nacked if mastership ends
// first. So the workflow ends earlier: with the handler if that returns no messages, and otherwise when Publisher has
// published them. If the router's publisher is not a Publisher, only the steps so far are committed before the ack.
//
// An ack reaches the subscriber, but perhaps not the broker. In that case the broker delivers
// the message again with the same id, and Seen reports it as done.
//
// Publisher reports each call of Publish as a step, usually a producer. If the contexts of the
// published messages contain different ids, there is a step for each group of consecutive
// messages with the same id. The step ends when Publish has returned.
//
// # Order of middleware
//
// Add Middleware first, so that it is the outermost. Inside of Retry, each attempt is a
// workflow of its own, and all but the last have failed. Outside of Retry there is one workflow,
// and only the steps in it show the attempts.
//
// With profiler.Once the order matters more, because a message is stored as done when Middleware returns. Middleware
// that is further outside can still fail after that, and the message is then nacked. The adapter reports such a nack
// as a failed attempt, so that Once accepts the next delivery. But if the process ends before it has reported the
// nack, the message stays done, and the next delivery is dropped. For the same reason, Publisher should be outside
// of any decorator that can fail after it has published.
//
// # Ids
//
// A message's id is the handler's name, a slash and the UUID. The UUID alone is not enough: if a
// handler returns the message that it received, the next handler processes the same UUID before
// the first one is done. A message without a UUID gets a new id from the profiler at each
// delivery. Middleware accepts another function for the id.
//
// If a handler returns a message without a context of its own, Middleware gives it the context of the
// workflow. Publisher then reports its publication as a step of that workflow. Outside of any
// workflow, the message's UUID is the id.
//
// # Fence
//
// If the step was made with profiler.Fence, Publisher publishes only after the plugins have agreed.
// If a plugin refuses, Publish returns its error, and the router nacks. While the messages are published, they
// have the context that the plugins return, which ends with the step. So do not fence a publisher that
// passes contexts on to consumers, as gochannel with PreserveContext does. A handler's message is published even if
// its own context has ended, as it has after Timeout.
package watermill
