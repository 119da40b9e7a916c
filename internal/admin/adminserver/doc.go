// Package adminserver serves the HTTP API of an instance, and its dashboard, on a Unix socket and optionally over TCP.
// A [Server] serves an [Instance], its [Caches] and its [Steps], which package instance implements. Package admin has
// the types of the requests and answers.
//
// On Linux only the user of the instance and root can use the socket. Its folder has mode 0700 and the
// socket 0600, and the kernel reports which user connects. Whoever can become that user can use
// the whole API. If the socket is under /run/interlok-ha, as for services, other users may read the
// public paths.
//
// Over TCP ([TCP]) everybody may read the public paths: status, history, members, metrics, the probes and the OpenAPI
// file. All other requests need a bearer token, also on loopback. Without the token, and for other users of the socket,
// the public paths have codes, counts and names, but no free text; see [admin.Status].Redacted. A request without the
// token is rejected if it uses a host name that is not this instance's, unless it is a probe. Requests from pages of
// other web sites are always rejected. The reader's token permits only the routes that declare it, and shows no values.
// SECURITY.md has the details.
package adminserver
