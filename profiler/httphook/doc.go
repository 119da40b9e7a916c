// Package httphook connects the servers and clients of net/http to a profiler.
//
// [Middleware] makes requests idempotent: it skips what is done, and answers a repetition with the first response.
//
// The rest of this comment is about the two hooks that only report. [Handler] wraps an http.Handler, and [Transport]
// wraps an http.RoundTripper.
//
// # What an event means here
//
// On the server, each request is one message. Its workflow starts before the handler and ends when the
// handler returns. A client that gets no response should repeat the request with the same id, which
// profiler.Once or profiler.Dedupe then recognises.
//
// The response is held back until the workflow has ended. If the message had profiler.Once or a fence, it is held
// until that end is committed, and the connection is aborted if mastership ends first. A response is sent
// earlier if its body exceeds 64 KiB, or if the handler flushes it.
//
// A status of 400 or more is Failed, and so are 307 and 308: the request was not processed, and
// may come again with the same id. So is a body that exceeds its Content-Length. Any other response is Completed,
// even if the client has gone away.
//
// A handler that has written nothing has given up if its context has ended and it can have noticed that: it has used
// the context's Done, or got an error from its Err or from the request's body. It is then Failed, and the response is
// 503. What a step does with the context that it is given does not count if the step completes.
//
// Echo writes the error of a handler only after its middleware has returned. Such a failure is reported as a second
// attempt before it is sent, so that the message is no longer done.
//
// A panic is Panicked, discards a held response, and goes on to the server. Only http.ErrAbortHandler during a
// successful response to a client that has gone away is Completed, because that is how httputil.ReverseProxy ends.
// A connection that the handler hijacked is no longer observed, nor is a stream that another goroutine continues
// after the handler has returned.
//
// On the client, a request is a step, usually a producer, of the message in its context. A request outside of
// any workflow is reported under the id in its Message-Id header. The step ends when the response headers
// arrive; reading the body is not part of it. A transport error or one of those statuses counts as Failed.
// Each redirect is a step of its own.
//
// # Ids
//
// Handler reads the message's id from the header Message-Id (or Message-Id-Escaped, see EscapedHeader),
// unless you pass it your own id function. Transport sets the header to the id in the request's context,
// unless it is set already. Repeated requests are harmless if the server accepts each id only once. So if one
// message needs several requests, set a different id for each.
//
// # Fence
//
// If the step was made with profiler.Fence, the request is sent only after the profiler's plugins permit it.
// If a plugin refuses, or if the request has no message id, nothing is sent and RoundTrip returns an error
// (inside the client's *url.Error). While it waits for the response headers, the request is cancelled if this
// instance can no longer be sure that it is master.
package httphook
