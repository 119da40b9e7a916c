package adminserver

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/net/netutil"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/promtext"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// TCP contains the settings of the API over TCP, which anybody may be able to reach. The package
// comment says who may send which requests.
type TCP struct {
	// Listen is the address, host:port. With port 0 the system chooses a free port.
	Listen string
	// Token permits all requests, and ReaderToken those for the routes that admit readers. Either may be empty. Without
	// a token a client reads only the public paths, also on loopback.
	Token, ReaderToken string
	// CertFile and KeyFile are the paths of PEM files. The files are read again when they change.
	// Without them there is no TLS.
	CertFile, KeyFile string
	// Insecure allows a token without TLS on an address that is not loopback.
	Insecure bool
	// Hosts contains additional host names that requests may use for this instance. Always allowed are
	// localhost, IP addresses, the host in Listen, this machine's name and the names in the certificate.
	Hosts []string
}

// tcpListener accepts the TCP connections to the HTTP API.
type tcpListener struct {
	net.Listener
	url  string       // URL of the API on this listener
	cert *certificate // certificate for TLS, or nil without TLS
}

// CheckTCP returns the error with which a server would refuse cfg on this machine, apart from one about the port,
// which a running instance has. cfg may be nil.
func CheckTCP(cfg *TCP) error {
	if cfg == nil {
		return nil
	}

	host, _, _ := net.SplitHostPort(cfg.Listen) // Package config has checked the form.
	anyPort := *cfg
	anyPort.Listen = net.JoinHostPort(host, "0")
	l, err := listenTCP(anyPort, zerolog.Nop())
	if err != nil {
		return err
	}
	return l.Close()
}

// listenTCP loads the certificate, and opens the listener of the HTTP API. Unless cfg.Insecure is set, it refuses
// settings with which the token would cross the network in clear text.
func listenTCP(cfg TCP, log zerolog.Logger) (*tcpListener, error) {
	var cert *certificate
	scheme := "http://"
	if cfg.CertFile != "" {
		scheme = "https://"
		cert = &certificate{cert: cfg.CertFile, key: cfg.KeyFile, log: log}
		if err := cert.load(); err != nil {
			return nil, &admin.Error{
				Kind:   admin.KindBadListen,
				Detail: fmt.Sprintf("load the certificate of the HTTP API: %v", err),
				Mend:   "check the files in failover.admin.tls.cert and failover.admin.tls.key",
				Err:    err,
			}
		}
	}

	l, err := net.Listen("tcp", cfg.Listen)
	if err != nil {
		mend := "write an address of this machine in failover.admin.listen"
		switch {
		case errors.Is(err, syscall.EADDRINUSE):
			mend = "choose another port with failover.admin.listen, each instance needs its own; port 0 is a free one"
		case errors.Is(err, syscall.EACCES):
			mend = "choose a port above 1023 with failover.admin.listen"
		}
		at := strings.TrimSuffix(cfg.Listen, ":0")
		detail := fmt.Sprintf("listen on %s for the HTTP API: %v", at, admin.Cause(err))
		return nil, &admin.Error{Kind: admin.KindBadListen, Detail: detail, Mend: mend, Err: err}
	}

	addr := l.Addr().(*net.TCPAddr).AddrPort()
	addr = netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())

	// Package config checks only IP addresses, so the address of a host name is checked here.
	hasToken := cfg.Token != "" || cfg.ReaderToken != ""
	tokenInClearText := hasToken && cert == nil && !addr.Addr().IsLoopback()
	if tokenInClearText && !cfg.Insecure {
		_ = l.Close()
		return nil, &admin.Error{
			Kind:   admin.KindBadListen,
			Detail: fmt.Sprintf("without TLS the token would travel in clear text to %s", addr.Addr()),
			Mend: "write failover.admin.tls.cert and failover.admin.tls.key, or 127.0.0.1 in failover.admin.listen, " +
				"or failover.admin.insecure=true",
		}
	}

	return &tcpListener{netutil.LimitListener(l, maxConns), scheme + addr.String(), cert}, nil
}

// connKey is the context key under which a request finds its connection.
type connKey struct{}

// serveTCP runs srv until it is closed. A failure is only logged, because an instance can be master without
// the TCP API.
func (s *Server) serveTCP(l *tcpListener, srv *http.Server) {
	srv.ConnState = s.counts.connection
	srv.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		return context.WithValue(ctx, connKey{}, c)
	}

	// Without this, net/http and not authMiddleware answers the request OPTIONS *.
	srv.DisableGeneralOptionsHandler = true

	// HTTP/1 handles one request at a time on a connection, so the limit on connections also limits the work.
	srv.Protocols = new(http.Protocols)
	srv.Protocols.SetHTTP1(true)

	serve := srv.Serve
	if l.cert != nil {
		srv.TLSConfig = &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: l.cert.get}
		serve = func(l net.Listener) error { return srv.ServeTLS(l, "", "") }
	}

	s.cfg.Log.Info().Str("url", l.url).Bool("token", s.cfg.TCP.Token != "").Msg("The HTTP API listens")
	if err := serve(l); !errors.Is(err, http.ErrServerClosed) {
		s.cfg.Log.Error().Err(err).Str("url", l.url).
			Msg("The HTTP API has stopped listening; the Unix socket still answers")
	}
}

// certificate holds the listener's TLS certificate and private key, and periodically reloads their files.
type certificate struct {
	cert, key string
	log       zerolog.Logger

	mu       sync.Mutex // guards the fields below
	pair     *tls.Certificate
	lastRead time.Time
	readErr  error // result of the last read; the same error is logged only once
}

// certificateInterval is the shortest time between two reads of the certificate's files.
const certificateInterval = 10 * time.Second

func (c *certificate) load() error {
	pair, err := smallfile.KeyPair(c.cert, c.key)
	if err == nil {
		c.pair = &pair
	}
	return err
}

// get returns the certificate for a TLS handshake. It reads the files again if that is due, and keeps the old
// certificate if they cannot be used.
func (c *certificate) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := time.Now(); now.Sub(c.lastRead) >= certificateInterval {
		c.lastRead = now
		last := c.readErr
		c.readErr = c.load()
		if c.readErr != nil && fmt.Sprint(last) != c.readErr.Error() {
			c.log.Error().Err(c.readErr).Msg("The new certificate of the HTTP API cannot be used; the old one stays")
		}
	}
	return c.pair, nil
}

// leaf returns the certificate itself, without those of its issuers.
func (c *certificate) leaf() *x509.Certificate {
	pair, _ := c.get(nil) // never fails
	return pair.Leaf
}

// err returns why the files cannot be used, or nil. Like get, it reads them if that is due.
func (c *certificate) err() error {
	_, _ = c.get(nil) // never fails
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.readErr
}

// Causes for which requests are rejected.
const (
	rejectHost  = "host"
	rejectSite  = "cross-site"
	rejectToken = "token"
)

// tcpCounts holds the counters behind the metrics of the TCP API.
type tcpCounts struct {
	mu             sync.Mutex // guards all fields
	accepted       uint64
	withoutRequest int               // connections that ended without a valid request
	open           map[net.Conn]bool // open connections; the value is true once a valid request has come
	answers        map[int]int       // number of answers by status code
	rejected       map[string]int    // number of rejected requests by cause
}

// connection is the [http.Server.ConnState] callback. It counts opened and closed connections.
func (c *tcpCounts) connection(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch state {
	case http.StateNew:
		c.accepted++
		c.open[conn] = false
	case http.StateClosed:
		if !c.open[conn] {
			c.withoutRequest++
		}
		delete(c.open, conn)
	}
}

// countResponse counts a response by its status code, and marks conn as having sent a valid request.
func (c *tcpCounts) countResponse(conn any, code int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if conn, ok := conn.(net.Conn); ok {
		c.open[conn] = true
	}
	c.answers[code]++
}

func (c *tcpCounts) reject(cause string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rejected[cause]++
}

// ownMetrics writes the metrics of the HTTP API over TCP.
func (s *Server) ownMetrics(m *promtext.Metrics) {
	if s.cfg.TCP == nil {
		return
	}

	c := s.counts
	c.mu.Lock()
	defer c.mu.Unlock()

	m.OneGauge("admin_connections", "Connections to the HTTP API over TCP.", float64(len(c.open)))
	m.OneCounter("admin_connections_accepted_total",
		"Accepted connections to the HTTP API over TCP.", c.accepted)
	m.Counter("admin_connections_dropped_total",
		"Connections to the HTTP API over TCP that ended without a readable request.")
	m.Value(float64(c.withoutRequest), "cause", "no-request")

	m.Counter("admin_requests_total", "Requests to the HTTP API over TCP, by the status of the answer.")
	for _, code := range slices.Sorted(maps.Keys(c.answers)) {
		m.Value(float64(c.answers[code]), "code", fmt.Sprint(code))
	}

	m.Counter("admin_rejected_total", "Rejected requests over TCP, by cause.")
	for _, cause := range []string{rejectHost, rejectSite, rejectToken} {
		m.Value(float64(c.rejected[cause]), "cause", cause)
	}
}
