package adminserver

import (
	"context"
	"errors"
	"log"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/promtext"
)

// Limits of the API's servers.
const (
	maxBody    = 64 << 10
	maxHeaders = 16 << 10
	maxConns   = 512 // connections to each listener; further ones wait in the kernel's queue

	headerTimeout = 5 * time.Second  // time limit for receiving the header of a request
	readTimeout   = 10 * time.Second // time limit for receiving a whole request
	stopTimeout   = time.Second      // how long requests may continue after the server has begun to stop
)

// Config contains the settings of a Server.
type Config struct {
	Node Instance
	// Caches provides the data for /v1/cache. It is nil if the instance has no cache.
	Caches Caches
	// Steps records the steps from POST /v1/steps. It is nil if the instance accepts none.
	Steps Steps
	// Flows runs the workflows of /v1/flow/. It may be nil.
	Flows Flows
	// Messages answers the requests to /v1/messages. It may be nil.
	Messages Messages
	// SocketPath is the path of the Unix socket. The server creates its folder if necessary.
	SocketPath string
	// TCP contains the settings of the API over TCP. If it is nil, only the Unix socket is served.
	TCP *TCP
	// Command is the loopback port on which the instance's child process can use the API. It may be nil.
	Command *CommandPort
	// Metrics writes the metrics of the instance for GET /metrics. The server adds its own metrics.
	// Metrics may be nil.
	Metrics func(*promtext.Metrics)
	// PrivateMetrics is like Metrics for those that a stranger may not read.
	PrivateMetrics func(*promtext.Metrics)
	Log            zerolog.Logger
}

// systemRoot is the folder for the sockets of system services. Any local user may read the status through a
// socket in this folder. Sockets elsewhere are private to their owner.
const systemRoot = "/run/interlok-ha"

// Server serves the API of one Node.
type Server struct {
	cfg   Config
	ready chan struct{}

	read      time.Duration
	stop      time.Duration
	look      time.Duration
	allowed   func(uid int) bool
	everybody bool                             // whether other users of the machine may read the public paths
	change    func(*tcpListener, *http.Server) // lets tests change the limits; may be nil

	counts             *tcpCounts
	token, readerToken tokenHash
	tcp                atomic.Pointer[tcpListener] // nil until the server listens on TCP
}

// New returns a Server. The server opens no socket and no port before Run.
func New(cfg Config) (*Server, error) {
	if cfg.Node == nil {
		return nil, errors.New("admin: Config.Node is missing")
	}
	if err := admin.CheckSocketPath(cfg.SocketPath); err != nil {
		return nil, err
	}
	s := &Server{cfg: cfg, ready: make(chan struct{}), read: readTimeout, stop: stopTimeout, look: socketEvery, allowed: sameUserOrRoot, everybody: strings.HasPrefix(cfg.SocketPath, systemRoot+"/"), counts: &tcpCounts{open: map[net.Conn]bool{}, answers: map[int]int{}, rejected: map[string]int{}}}
	if cfg.TCP != nil {
		s.SetTokens(cfg.TCP.Token, cfg.TCP.ReaderToken)
	}
	return s, nil
}

// Ready returns a channel that is closed once the server accepts connections on the socket and, if it
// is set, on the TCP address.
func (s *Server) Ready() <-chan struct{} { return s.ready }

// URL returns the URL of the API over TCP, or "" if there is none. It is valid once Ready is closed.
func (s *Server) URL() string {
	if l := s.tcp.Load(); l != nil {
		return l.url
	}
	return ""
}

// CertificateEnds returns when the certificate of the API over TCP expires, or the zero time if there
// is none.
func (s *Server) CertificateEnds() (t time.Time) {
	if l := s.tcp.Load(); l != nil && l.cert != nil {
		t = l.cert.leaf().NotAfter
	}
	return t
}

// CertificateError returns why the present files of that certificate cannot be used, or nil.
func (s *Server) CertificateError() error {
	if l := s.tcp.Load(); l != nil && l.cert != nil {
		return l.cert.err()
	}
	return nil
}

// SetTokens replaces TCP.Token and TCP.ReaderToken. Open streams stay open. SetTokens is safe for concurrent use.
func (s *Server) SetTokens(token, readerToken string) {
	s.readerToken.set(readerToken)
	s.token.set(token)
}

// Run serves the API until ctx ends. Then it removes the socket and returns nil. It may be called only
// once. It returns an *Error with KindRunning if another process answers at the socket, and one with
// KindBadListen if the TCP address cannot be used.
func (s *Server) Run(ctx context.Context) error {
	sock, err := listenSocket(s.cfg.SocketPath, s.everybody)
	if err != nil {
		return err
	}
	var tcp *tcpListener
	if s.cfg.TCP != nil {
		if tcp, err = listenTCP(*s.cfg.TCP, s.cfg.Log); err != nil {
			_ = sock.Close()
			return err
		}
		s.tcp.Store(tcp)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var handlers sync.RWMutex // each request holds a read lock, so that Run can wait for all of them
	unix := s.server(ctx, &handlers, publicOnly(newAPI(s.cfg, s.ownMetrics)))
	servers := []*http.Server{unix}
	var serving sync.WaitGroup
	if tcp != nil {
		srv := s.server(ctx, &handlers, newAuth(newAPI(s.cfg, s.ownMetrics), s, tcp))
		if s.change != nil {
			s.change(tcp, srv)
		}
		servers = append(servers, srv)
		serving.Go(func() { s.serveTCP(tcp, srv) })
	}
	if p := s.cfg.Command; p != nil {
		srv := s.server(ctx, &handlers, p.restrict(newAPI(s.cfg, s.ownMetrics)))
		servers = append(servers, srv)
		serving.Go(func() {
			if err := srv.Serve(p.listener); !errors.Is(err, http.ErrServerClosed) {
				s.cfg.Log.Error().Err(err).Msg("The API port for the instance's command has stopped listening; the Unix socket still answers")
			}
		})
	}
	close(s.ready)
	err = s.serveSocket(ctx, sock, unix)
	cancel()
	stop, done := context.WithTimeout(context.WithoutCancel(ctx), s.stop)
	defer done()
	for _, srv := range servers {
		serving.Go(func() {
			_ = srv.Shutdown(stop) // fails if requests are still running, which Close then ends
			_ = srv.Close()
		})
	}
	serving.Wait()
	handlers.Lock() // never unlocked, so that no request is handled after Run has returned
	return err
}

// server returns an HTTP server with the limits that apply to all listeners.
func (s *Server) server(ctx context.Context, handlers *sync.RWMutex, h http.Handler) *http.Server {
	return &http.Server{
		Handler: guard(handlers, h), BaseContext: func(net.Listener) context.Context { return ctx },
		ReadHeaderTimeout: headerTimeout, ReadTimeout: s.read, IdleTimeout: admin.IdleTimeout,
		MaxHeaderBytes: maxHeaders,
		ErrorLog:       log.New(lineWriter{s.cfg.Log}, "", 0),
	}
}

// guard makes each request hold a read lock while h runs. At shutdown, Run takes the write lock, which waits
// for running requests and rejects new ones.
func guard(inside *sync.RWMutex, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if inside.TryRLock() {
			defer inside.RUnlock()
			h.ServeHTTP(w, r)
		}
	})
}

// lineWriter writes the log output of net/http to the log of the instance.
type lineWriter struct{ to zerolog.Logger }

func (w lineWriter) Write(p []byte) (int, error) {
	w.to.Debug().Str("detail", strings.TrimSpace(string(p))).Msg("admin server")
	return len(p), nil
}
