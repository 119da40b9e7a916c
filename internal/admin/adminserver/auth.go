package adminserver

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
)

// authMiddleware decides which requests over TCP are allowed. It checks in this order: the host name
// that the request uses for this instance, the web site that the request comes from, and the token.
type authMiddleware struct {
	next          *api
	server        *Server
	listener      *tcpListener
	rejectionLogs map[string]zerolog.Logger // loggers for rejected requests, by cause
	hosts         map[string]bool
	crossOrigin   *http.CrossOriginProtection
}

// operationPaths contains the paths of operations, such as a switchover. Each operation that is requested
// over TCP is logged.
var operationPaths = map[string]bool{
	"/v1/switchover": true, "/v1/drain": true, "/v1/resume": true, "/v1/promote": true, "/v1/maintenance": true,
	"/v1/forget": true, "/v1/acknowledge": true, "/v1/fence/confirm": true, "/v1/members/rm": true,
	admin.MessagesRetry: true, admin.MessagesCancel: true, admin.AcknowledgeMessagesPath: true,
	admin.CancelHandoverPath: true,
}

func newAuth(next *api, s *Server, l *tcpListener) *authMiddleware {
	m := &authMiddleware{
		next:          next,
		server:        s,
		listener:      l,
		crossOrigin:   http.NewCrossOriginProtection(),
		hosts:         map[string]bool{"localhost": true},
		rejectionLogs: map[string]zerolog.Logger{},
	}

	for _, cause := range []string{rejectHost, rejectSite, rejectToken} {
		m.rejectionLogs[cause] = s.cfg.Log.Sample(&zerolog.BurstSampler{Burst: 1, Period: time.Minute})
	}

	own, _, _ := net.SplitHostPort(s.cfg.TCP.Listen)
	machine, _ := os.Hostname() // if this fails, requests cannot use the machine's name
	for _, name := range append([]string{own, machine}, s.cfg.TCP.Hosts...) {
		if name != "" {
			m.hosts[plainHost(name)] = true
		}
	}

	return m
}

// ServeHTTP sets the security headers, and passes the request on if it is allowed. It counts every response, and logs
// rejections and operations.
func (m *authMiddleware) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	out := &statusRecorder{ResponseWriter: w, code: http.StatusOK}
	defer func() { m.server.counts.countResponse(r.Context().Value(connKey{}), out.code) }()

	h := w.Header()
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Content-Security-Policy", "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")

	caller := m.server.callerOf(r)
	if cause, err := m.checkRequest(r, caller); err != nil {
		// Do not count or log a read request that was rejected because it sent no token. The dashboard sends
		// such requests to find out what it may show.
		if cause != rejectToken || !isReadOnly(r.Method) || r.Header.Get("Authorization") != "" {
			m.server.counts.reject(cause)
			log := m.rejectionLogs[cause]
			log.Warn().Str("cause", cause).Str("from", r.RemoteAddr).
				Str("method", truncate(r.Method)).Str("path", truncate(r.URL.Path)).Str("detail", err.Error()).
				Msg("The HTTP API rejected a request; at most one rejection per minute is logged for each cause")
		}

		if admin.KindOf(err) == admin.KindUnauthorized {
			h.Set("WWW-Authenticate", `Bearer realm="interlok-ha"`)
		}
		apihttp.WriteProblem(out, err)
		return
	}

	// Mark a client that lacks the API token, so that handlers can leave out what it may not read.
	switch caller {
	case accessOpen:
		r.RemoteAddr = stranger
	case accessReader:
		r = r.WithContext(context.WithValue(r.Context(), readerKey{}, true))
	}

	m.next.ServeHTTP(out, r)
	if operationPaths[r.URL.Path] && !isReadOnly(r.Method) {
		m.server.cfg.Log.Info().Str("method", r.Method).Str("path", truncate(r.URL.Path)).
			Str("from", r.RemoteAddr).Int("status", out.code).Msg("Order over TCP")
	}
}

// checkRequest decides whether to allow a request. If it rejects the request, it returns the error for the client
// and a cause for the metrics and the log.
func (m *authMiddleware) checkRequest(r *http.Request, caller access) (cause string, err error) {
	declared := m.next.accessOf(r)

	// To stop DNS rebinding attacks, a request without a token must name this instance in its Host header.
	// Health probes are exempt, because they reveal only the instance's role.
	if caller == accessOpen && declared != accessProbe && !m.isOwnHost(r.Host) {
		return rejectHost, &admin.Error{
			Kind:   admin.KindMisdirected,
			Detail: fmt.Sprintf("%q is not a name of this instance", truncate(r.Host)),
			Mend:   "use the IP address of this machine, or add the name to failover.admin.hosts",
		}
	}

	if m.isCrossSite(r, declared >= accessOpen) {
		return rejectSite, &admin.Error{
			Kind:   admin.KindForbidden,
			Detail: "the request comes from a page of another web site",
		}
	}

	// Requiring the token also blocks cross-site requests from HTML forms and image tags, which cannot set an
	// Authorization header.
	if caller > declared {
		return rejectToken, m.server.tokenError(r, caller, declared)
	}

	return "", nil
}

// isCrossSite reports whether a page of another web site sent the request. Such a page cannot read the
// response, but it could exhaust connections or measure response times. Following a link to a public page is
// allowed.
func (m *authMiddleware) isCrossSite(r *http.Request, open bool) bool {
	if m.crossOrigin.Check(r) != nil {
		return true
	}

	switch r.Header.Get("Sec-Fetch-Site") {
	case "": // browsers send Sec-Fetch-Site only over https and to their own machine, but Origin everywhere
		origin := r.Header.Get("Origin")
		u, err := url.Parse(origin)
		isOwnOrigin := err == nil && u.Host != "" && u.Host == r.Host
		return origin != "" && !isOwnOrigin
	case "cross-site", "same-site":
		return r.Header.Get("Sec-Fetch-Mode") != "navigate" || !open
	}
	return false
}

// isOwnHost reports whether a Host header names this instance, as a defence against DNS rebinding. That
// attack needs a host name, so an IP address or an empty header is accepted too.
func (m *authMiddleware) isOwnHost(host string) bool {
	if host == "" {
		return true
	}

	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}

	host = plainHost(host)
	if a, err := netip.ParseAddr(host); err == nil {
		return !a.Unmap().IsUnspecified()
	}
	return m.hosts[host] || (m.listener.cert != nil && m.listener.cert.leaf().VerifyHostname(host) == nil)
}

// plainHost returns the host in lower case, without brackets and without a dot at the end, for
// comparisons.
func plainHost(h string) string {
	h = strings.TrimSuffix(strings.TrimPrefix(h, "["), "]")
	return strings.ToLower(strings.TrimSuffix(h, "."))
}

// isReadOnly reports whether requests with this HTTP method change nothing.
func isReadOnly(method string) bool {
	return method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions
}

// truncate shortens text from a request, so that a client cannot fill the log.
func truncate(s string) string {
	const most = 128
	if len(s) > most {
		return s[:most] + "…"
	}
	return s
}

// statusRecorder records the status code of the answer.
type statusRecorder struct {
	http.ResponseWriter
	code int
}

func (s *statusRecorder) WriteHeader(code int) {
	s.code = code
	s.ResponseWriter.WriteHeader(code)
}

// Unwrap returns the original writer, which http.ResponseController needs.
func (s *statusRecorder) Unwrap() http.ResponseWriter { return s.ResponseWriter }
