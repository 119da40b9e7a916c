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
//	GET  /v1/status                     Status
//	GET  /v1/events                     Events, one JSON object a line, the present state first;
//	                                    server-sent events when Accept says text/event-stream
//	GET  /v1/history                    History: who was master
//	GET  /v1/profile                    Profile: the times of the master's workflows and steps
//	POST /v1/switchover   {"to":"b","timeoutMs":5000}    {"master":"b"}
//	POST /v1/drain        {"force":false}                Status
//	POST /v1/resume                                      Status
//	POST /v1/promote      {"force":false}                Status
//	POST /v1/maintenance  {"on":true,"for":"30m"}        Status; for is 30m by default
//	GET  /v1/members                    Members
//	POST /v1/members/rm   {"name":"c"}                   Members; c is removed for good
//	POST /v1/forget       {"name":"c"}                   Status; c is silent and will not return
//	POST /v1/fence/confirm {"name":"a"}                  Status; the machine of the earlier master a is off
//	POST /v1/acknowledge                                 Status; clears the problems entries-lost and notify
//	GET  /v1/cache                      CacheStats: the names, and how complete they are here
//	GET  /v1/cache/{cache}              CachePage: after=KEY limit=100 state=in-flight|done|failed
//	                                    workflow=NAME orphans=1; next is after= of the next page;
//	                                    an orphan is an entry that only a deposed master had
//	GET  /v1/cache/{cache}?watch=1      CacheChanges from now on, streamed like events
//	GET  /v1/cache/{cache}?export=1     all entries, a CacheLine each
//	POST /v1/cache                      writes the entries of such an export
//	GET  /v1/cache/{cache}/digest       cache.Comparison of the copies of all instances
//	GET  /v1/cache/{cache}/{key}        CacheItem; the bare value when Accept says
//	                                    application/octet-stream; orphan=1
//	PUT  /v1/cache/{cache}/{key}        the body is the value; inFlight=1 pins it; timeoutMs=5000
//	DELETE /v1/cache/{cache}/{key}      orphan=1 drops the orphans of that key instead
//	GET  /v1/in-flight                  CachePage: cache=NAME after=KEY limit=100 workflow=NAME;
//	                                    its entries say which steps are open, and which may have
//	                                    published their message
//	POST /v1/steps                      one Step or an array: what a workload does with its messages;
//	                                    StepsAnswer; timeoutMs=5000 for a fence. 429 with Retry-After:
//	                                    no room now; "taken" in an error is how many were recorded
//	GET  /metrics                       numbers in the Prometheus text format
//	GET  /                              the dashboard, a page for people
//	GET  /v1/openapi.json               this list as an OpenAPI document
//	GET  /healthz                       200 while the instance answers
//	GET  /readyz                        200 if it is a working master or could take over, else 503
//	GET  /master /primary /leader       200 if it is master, else 503
//	GET  /slave /replica                200 if it is a slave, else 503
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
// Over TCP ([TCP]) everybody may read the answers that contain no messages: status, history,
// metrics, the probes and this description. Changes need a bearer token. On an address that is not loopback, all other
// reads need it too. A request without the token is rejected if it uses a host name that is not this
// instance's, unless it is a probe. Requests from pages of other web sites are always rejected.
// SECURITY.md has the details.
//
// If the cache changes while a client reads page after page, the pages may not fit together. The
// instance closes a stream whose reader is too slow, so a reader can miss events. If possible, the last
// event has the type [EventCut], or the last change has the operation [OpCut]. The reader then has to
// start again from the current state.
package admin
