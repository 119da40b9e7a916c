// Package httphook reports to a profiler what net/http servers and clients do.
// Handler wraps an http.Handler, and Transport wraps an http.RoundTripper.
//
// # What an event means here
//
// On the server, each request is one message. Its workflow starts before the handler and ends when the
// handler returns. The response may then still be buffered, so the profiler cannot know whether the client
// received it. A client that did not should repeat the request with the same id. The failover plugin's Seen
// then reports the work as done, and profiler.Dedupe skips it.
//
// A status of 400 or more is Failed, and so are 307 and 308: the request was not processed, and
// may come again with the same id. A response that the server could not write is Failed too.
// Any other response is Completed. A panic, including http.ErrAbortHandler, is Panicked and
// goes on to the server. A connection that the handler hijacked is no longer observed, nor
// is a stream that another goroutine continues after the handler has returned.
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
