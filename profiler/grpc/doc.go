// Package grpc connects gRPC servers and clients to a profiler. It is a module of its own, so that only its users
// depend on gRPC.
//
// To have completed work skipped after a takeover, use the interceptor [Deliver], and call [profiler.Effect] in your
// method. Do not call [profiler.Step.Deliver] around the code that builds a reply: a repeated call skips that code, and
// would get an empty reply with the status OK.
//
// The other four interceptors only report, and the rest of this text is about them. UnaryServer and StreamServer are
// for calls that a server handles, and UnaryClient and StreamClient for calls that a client makes.
//
// # What an event means here
//
// On the server, each call is one message. Its workflow starts before the handler and ends when the handler
// returns. With UnaryServer, the request is decoded before the workflow starts. Any error counts as Failed,
// whatever its code. A whole stream is one message too; to report the gRPC messages in it, create a step for
// them. If a stream has a single answer, and that cannot be sent because the client has left, it is Completed.
//
// The status is sent after the workflow has ended. If the message had profiler.Once or a fence, it is sent only
// when that end is committed, and is Unavailable if mastership ends first. A client that gets no status, or
// Unavailable, should call again with the same id.
//
// On the client, a call is a step of the message in its context, usually a producer.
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
// On the server, a call's id is the value of "message-id" in its metadata, unless you pass the interceptor
// your own id function. On the client, the interceptor adds the id of the message in the context to the
// metadata, unless that has an id already. A call outside of any workflow is reported under the id in its
// metadata. Repeated calls are harmless if the server accepts each id only once. So if one message needs
// several calls, set a different id for each.
//
// # Fence
//
// If the step was made with profiler.Fence, a call is made only after the profiler's plugins permit it. If a
// plugin refuses, a client interceptor returns its error unchanged, without a gRPC status. The call or stream is
// cancelled when this instance can no longer be sure that it is master.
//
// A server answers Unavailable if the fence of its workflow is refused, or if the handler returns the error of
// a refused fence without giving it a status.
package grpc
