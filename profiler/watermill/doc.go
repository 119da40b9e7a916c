// Package watermill connects Watermill's routers and publishers to a profiler. It is a module of its own, so that only
// its users depend on Watermill.
//
// To have completed work skipped after a takeover, use the middleware [Deliver], and call [profiler.Effect] in your
// handler. Do not call [profiler.Step.Deliver] in a handler that returns messages: if their publish fails, the
// redelivery is skipped, and they are lost.
//
// # Ids
//
// A message's id is the handler's name, a slash and the UUID. The UUID alone is not enough: if a handler returns the
// message that it received, the next handler processes the same UUID before the first one is done.
//
// # Publishers
//
// [Publisher] runs each call of Publish as a step, usually a producer, of the message in the context of what it
// publishes. If those contexts contain different ids, there is a step for each group of consecutive messages with the
// same id. Outside of any workflow, the message's UUID is the id. The step ends when Publish has returned.
//
// Inside a workflow, a producer publishes only when its start is committed. If the cluster refuses it, Publish returns
// the reason.
//
// If the step was made with profiler.Fence, the messages are published with a context that ends with the step or the
// master's lease. So do not fence a publisher that passes contexts on to consumers, as gochannel with PreserveContext
// does. A handler's message is published even if its own context has ended, as it has after Timeout.
package watermill
