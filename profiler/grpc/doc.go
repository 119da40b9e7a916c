// Package grpc connects gRPC servers and clients to a profiler. It is a module of its own, so that only its users
// depend on gRPC.
//
// To have completed work skipped after a takeover, use the interceptor [Deliver], and call [profiler.Effect] in your
// method. Do not call [profiler.Step.Deliver] around the code that builds a reply: a repeated call skips that code, and
// would get an empty reply with the status OK.
//
// A method that streams calls [profiler.Step.Deliver] itself, and sends its output inside an effect.
//
// # Calls of a client
//
// [UnaryClient] and [StreamClient] run each call as a step of the message in its context, usually a producer.
// The step of a unary call ends when the call has returned. The step of a stream ends
// when gRPC considers the stream finished:
//
//   - RecvMsg returned an error, of which io.EOF counts as Completed,
//   - RecvMsg returned the only answer of a method that does not stream its answers,
//   - the stream could not be opened, or
//   - the context of the call ended.
//
// If none of this happens, the step stays open, and so do gRPC's own resources.
//
// Failed means that no successful status arrived. The server may have done the work all
// the same.
//
// # Ids
//
// The interceptor adds the id of the message in the context, as "message-id", to the
// metadata, unless that has an id already. A call outside of any workflow is reported under the id in its
// metadata. Repeated calls are harmless if the server accepts each id only once. So if one message needs
// several calls, set a different id for each.
//
// # Refusals
//
// Inside a workflow, a producer's call is made only when its start is committed. If the cluster refuses it, the
// interceptor returns that error unchanged, without a gRPC status. If the step was made with [profiler.Fence], the call
// or stream is cancelled when this instance can no longer be sure that it is master.
package grpc
