// Package admin contains the HTTP API of a running instance, which is served on a Unix socket and optionally over TCP.
// Most programs need only package ha, flow or profiler, and do not import this one.
//
// The package also contains the client that the command line uses on the socket.
//
// [Server] serves a [Node], its [Caches] and its [Steps], which package instance implements. [Client] calls
// one instance, and [Find] finds the instance that runs on this machine. Scripts read the JSON of
// [Status], [Event], [Step] and the types of the cache. So fields may be added to these types, but none
// may be changed or removed.
//
// The routes are listed in docs/reference/http.md, and each instance serves them as an OpenAPI document at
// /v1/openapi.json.
//
// If a request has no body, all fields of the body count as zero. Errors are sent as problem details of
// RFC 9457, see [Problem].
//
// The keys of a cache may contain any bytes. In a path they are percent-encoded, but slashes need not
// be. In JSON a key that is not UTF-8 and a value that is not printable text are in base64. Then the
// field beside it (keyEncoding, encoding, nextEncoding) is "base64". The parameter after accepts such a
// key together with afterEncoding=base64. A slave answers from its copy of the cache. The field copy
// then says whose copy it is, and how many records it lacks. Only the master accepts writes. The error
// of a slave contains the master's name.
//
// On Linux only the user of the instance and root can use the socket. Its folder has mode 0700 and the
// socket 0600, and the kernel reports which user connects. Whoever can become that user can use
// the whole API. If the socket is under /run/interlok-ha, as for services, other users may read the
// public paths.
//
// Over TCP ([TCP]) everybody may read the public paths: status, history, members, metrics, the probes and the OpenAPI
// file. All other requests need a bearer token, also on loopback. Without the token, and for other users of the socket,
// the public paths have codes, counts and names, but no free text; see [Status].Redacted. A request without the token
// is rejected if it uses a host name that is not this instance's, unless it is a probe. Requests from pages of other
// web sites are always rejected. SECURITY.md has the details.
//
// If the cache changes while a client reads page after page, the pages may not fit together. The
// instance closes a stream whose reader is too slow, so a reader can miss events. If possible, the last
// event has the type [EventCut], or the last change has the operation [OpCut]. The reader then has to
// start again from the current state.
package admin
