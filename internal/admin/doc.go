// Package admin has the types of an instance's HTTP API, and what its two sides have to agree on. Package adminserver
// serves the API, and package adminclient calls it. This package and the client must not import the cache, because
// package flow links them.
//
// Scripts read the JSON of [Status], [Event], [Step] and the types of the cache. So fields may be added to these
// types, but none may be changed or removed.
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
// If the cache changes while a client reads page after page, the pages may not fit together. The
// instance closes a stream whose reader is too slow, so a reader can miss events. If possible, the last
// event has the type [EventCut], or the last change has the operation [OpCut]. The reader then has to
// start again from the current state.
package admin
