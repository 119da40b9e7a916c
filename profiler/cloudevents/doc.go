// Package cloudevents reports to a profiler what a program does with the events
// of the CloudEvents SDK. Receiver and Responder wrap functions that receive
// events, and Client wraps a client that sends them. The package is a module of
// its own, so that only its users depend on the SDK. In this package, "event"
// means a CloudEvents event.
//
// These hooks only report. To have completed work skipped after a takeover, leave them out, and call [profiler.Effect]
// in your receiving function. Over HTTP, put httphook.Middleware around the receiver, as the example Deliver does. A
// repeated event then gets the first response event again.
//
// With another protocol, call [profiler.Step.Deliver] in your function, and send each resulting event inside an effect.
// Do not return it as the response: a repeated event skips the code that builds it, and is acknowledged without it.
//
// # What a step means here
//
// An event that is received is a message. Its workflow starts before the
// function is called and ends when the function has returned. A nil result and an
// ACK, even a wrapped one, count as Completed, and so does an HTTP result with a status
// of 2xx. A NACK and any other error count as Failed. A panic is Panicked and goes on to
// the SDK's client, which turns it into a result.
//
// If the message had profiler.Once or a fence, the result is returned only when the end of the
// workflow is committed. If mastership ends first, the result is an error, with the HTTP status 503.
//
// The SDK passes the result, and any event that a responder returns, to the transport only after the workflow
// has ended. So the profiler cannot know whether the transport accepted them. An unacknowledged message is
// delivered again with the same id, and the failover plugin's Seen then reports it as done. Do not skip such
// a message if its only effect is the returned event, because that event may have been lost. If an event must
// not be lost, send it before the function returns, with a Client whose step is a producer.
//
// An event that is sent is a step of the message in the context. The step is
// usually a producer. The step ends when Send or Request has returned. Failed means that no ACK
// arrived; the event may have been delivered all the same. Many protocols return an
// ACK for an event that is only buffered: see the protocol's own documentation.
//
// # Ids
//
// The message id of an event is "source|id", because only both together are unique. Receiver and Responder
// accept a function that chooses another id. Client does not change the id of an event that it sends. If the
// program derives that id from the message id in the context, it stays the same when the message is repeated,
// and the receiving system can ignore duplicates. An event that is sent outside of any workflow is reported
// under its own id.
//
// # Fence
//
// If the step was made with profiler.Fence, an event is sent only after the profiler's plugins permit it. If
// a plugin refuses, the result is its error. The event is sent with a context that ends when this instance
// can no longer be sure that it is master.
package cloudevents
