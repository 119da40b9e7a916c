package ha

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/timing"
)

const (
	// forwardedHeader is added to a request each time it is forwarded. After maxHops hops, forwarding stops.
	// This prevents a loop between two instances that each believe that the other is master.
	forwardedHeader = "Interlok-Ha-Forwarded"
	maxHops         = 3
	// unhandledHeader marks the answer of an instance that has not called the handler. The instance that has forwarded
	// the request then tries the next master, if the body has at most maxRepeatableBody bytes.
	//
	// The header's value is normally "true". An instance that is leaving the cluster sends leavingPrefix and its id
	// instead, so that it gets no further requests. It sends its id because a new instance may already have the same
	// address.
	unhandledHeader   = "Interlok-Ha-Unhandled"
	leavingPrefix     = "leaving "
	maxRepeatableBody = 64 << 10
	// reachTimeout is how long OnMaster tries to reach a master before it fails the request.
	reachTimeout = 10 * time.Second
	// returnTimeout is how long an instance that is not master keeps a forwarded request before it returns the request
	// as unhandled. It replaces reachTimeout if the forwarding instance can send the request to another master itself.
	returnTimeout = 500 * time.Millisecond
	// forwardAfterLeaving is how long an instance goes on forwarding after it has left the cluster.
	forwardAfterLeaving = 3 * time.Second
	// maxTransit is how long a forwarded request may take to arrive. It allows for two retransmissions by TCP.
	maxTransit = time.Second
	// idleTimeout is how long an idle connection to the master stays open. It is shorter than the timeout of any usual
	// server. If the master closed a connection just as a request was sent, that would look like a panic of its
	// handler, and the client would get 502.
	idleTimeout = 500 * time.Millisecond
)

// OnMaster returns a handler that calls h on the master. On other instances it forwards each request to the master,
// at its [Config.Addr]. The request is forwarded with its original URL, so the master's server has to route it to the
// same handler. Middleware in front of OnMaster must not consume the body, and can see a request several times. h sees
// the same path, headers and RemoteAddr whichever instance has received the request, except for headers about the
// connection. Answers can be streams, and WebSocket works, but [http.ResponseController.EnableFullDuplex] does not.
//
// A planned handover waits for running calls of h, as [http.Server.Shutdown] does. Their contexts end after
// failover.workload.stop.timeout (ten seconds), and a second later the handover goes on without them. If mastership
// is lost, their contexts end at once. Work that must never run beside the next master belongs in [Cluster.Do].
//
// New requests wait during a handover, so a stream must not hold it up. The context of a WebSocket, or of a GET that
// accepts only text/event-stream, therefore ends as soon as a handover begins, which waits a second for it. Any other
// handler that runs for long should return once [Cluster.Master] is false.
//
// h is called at most once for a request. The answer 503 Service Unavailable means that h was not called, so the client
// can try again: no master could be reached within ten seconds, or this instance has left the cluster. The answer 502
// Bad Gateway means that the request was sent to the master, which may have handled it, but then failed, or did not
// finish its answer within ten seconds after it had lost mastership or this instance had left.
//
// An instance that has left goes on forwarding for three seconds, so that a restart fails no request. Call
// [http.Server.Shutdown] after [Cluster.Close], and give it five seconds. Requests are forwarded by HTTP/1.1, so the
// server has to accept that, and must keep idle connections open for at least a second, or not at all.
func (c *Cluster) OnMaster(h http.Handler) http.Handler {
	c.hasJobs.Store(true)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		hops := r.Header.Values(forwardedHeader)
		if len(hops) > 0 && !c.receivesForwards.Load() {
			c.receivesForwards.Store(true)
		}
		// A request that the forwarding instance can repeat is returned to it if this instance is not master.
		// Forwarding it once more would send it through a former master, and fail when that one stops.
		returnable := r.Header.Get(clientHeader) != "" && repeatable(r)
		r = asReceived(r.WithContext(r.Context()), c.self.secret) // a copy, because forward replaces the body
		serve := func(ctx context.Context) { h.ServeHTTP(w, r.WithContext(ctx)) }

		limit := reachTimeout
		if returnable {
			limit = returnTimeout
		}
		reaching, cancel := context.WithTimeout(r.Context(), limit)
		defer cancel()

		var obstacle error
		for reaching.Err() == nil {
			targets, changed, over := c.targets()
			if c.runAsMaster(r.Context(), kindOf(r), serve) {
				return
			}
			if over || (returnable && len(targets) > 0) {
				break
			}

			for i := 0; i < len(targets) && len(hops) < maxHops; i++ {
				obstacle = c.forward(w, r, targets[i], hops)
				if obstacle == nil {
					return
				}
			}

			select {
			case <-changed:
			case <-time.After(50 * time.Millisecond): // no change is announced if a lease is renewed or a server starts
			case <-reaching.Done():
			}
		}

		if len(hops) > 0 {
			w.Header().Set(unhandledHeader, c.unhandledValue())
		}
		http.Error(w, "ha: the request was not handled: "+c.whyUnhandled(obstacle), http.StatusServiceUnavailable)
	})
}

// unhandledValue returns the value of unhandledHeader, which says whether this instance is leaving the cluster.
func (c *Cluster) unhandledValue() string {
	select {
	case <-c.stopping:
		return leavingPrefix + c.self.id
	default:
		return "true"
	}
}

// whyUnhandled returns the reason for the answer 503 of OnMaster. obstacle is the error of the last attempt to forward
// the request, or nil.
func (c *Cluster) whyUnhandled(obstacle error) string {
	c.mu.Lock()
	left := c.hasLeft
	c.mu.Unlock()
	if left {
		return "this instance has left the cluster; send it to another one"
	}

	m := c.Who()
	text := fmt.Sprintf("no master was elected in time, a hand-over waits for a job or request, "+
		"or the master cannot be reached at its Config.Addr (master %q, address %q)", m.Name, m.Addr)
	if obstacle != nil {
		text += ": " + obstacle.Error()
	}
	return text
}

// kindOf classifies a request: a stream lasts until its client ends it, and other requests end by themselves.
func kindOf(r *http.Request) callKind {
	events := r.Method == http.MethodGet && r.Header.Get("Accept") == "text/event-stream"
	if events || strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
		return stream
	}
	return request
}

// forward sends a request to the master's HTTP server and copies the answer to w. hops names the instances that have
// forwarded it before. If the request was not handled and can be sent again, forward writes nothing and returns why.
func (c *Cluster) forward(w http.ResponseWriter, r *http.Request, m masterInfo, hops []string) (obstacle error) {
	target, err := parseAddr(m.Addr)
	if err != nil {
		return err
	}

	rewind, err := keepBody(r)
	if err != nil {
		fail(w, "cannot read the request", err, http.StatusBadRequest)
		return nil
	}

	var sent atomic.Bool // whether the master may have received the request
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { sent.Store(true) }}
	proxy := httputil.ReverseProxy{
		Transport: c.transport,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL = originalURL(p.In)
			p.Out.URL.Scheme = target.Scheme
			p.Out.URL.Host = target.Host
			p.Out.Header[forwardedHeader] = append(hops[:len(hops):len(hops)], c.self.Name)
			p.Out.Trailer = p.In.Trailer // The server fills in the trailer's values at the end of the body.
			if len(p.In.Trailer) > 0 && p.Out.Body != nil {
				p.Out.ContentLength = -1 // unlike HTTP/2, HTTP/1.1 has trailers only in a body of unknown size
			}
			describeClient(p, m.secret)
		},
		ModifyResponse: func(answer *http.Response) error {
			if id, ok := strings.CutPrefix(answer.Header.Get(unhandledHeader), leavingPrefix); ok {
				c.noteLeaving(id)
			}
			if answer.Header.Get(unhandledHeader) != "" && rewind != nil {
				return errUnhandled
			}

			answer.Header.Del(unhandledHeader)
			for name := range answer.Header { // middleware has run here too, and its headers must not be doubled
				w.Header().Del(name)
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			if !sent.Load() || errors.Is(err, errUnhandled) {
				obstacle = err
				return
			}
			fail(w, "the master may have handled the request, but did not answer", err, http.StatusBadGateway)
		},
	}

	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	go func() {
		defer cancel()
		c.awaitDeposed(ctx, m.Master)
	}()

	out := r.WithContext(httptrace.WithClientTrace(context.WithValue(ctx, sentKey{}, &sent), trace))
	if r.Body != nil {
		out.Body = io.NopCloser(r.Body) // the body stays open for another attempt
	}

	proxy.ServeHTTP(w, out)
	if rewind != nil {
		rewind()
	}
	return obstacle
}

// fail answers with an error. If the cause is the program's own limit for bodies, the status says that instead.
func fail(w http.ResponseWriter, what string, err error, status int) {
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		what = "cannot read the request"
		status = http.StatusRequestEntityTooLarge
	}
	http.Error(w, "ha: "+what+": "+err.Error(), status)
}

var (
	errUnhandled = errors.New("the master has not handled the request")
	errBroken    = errors.New("the connection broke")
)

// sentKey is the key under which the context of a forwarded request says whether it was sent.
type sentKey struct{}

// refuseRepeat keeps http.Transport from sending a request to the master a second time. If a connection breaks, as it
// does when the handler panics, the transport would repeat a GET on each of its idle connections in turn. refuseRepeat
// is installed as Transport.Proxy, because that is the only hook that can refuse an attempt.
func refuseRepeat(r *http.Request) (*url.URL, error) {
	if sent, ok := r.Context().Value(sentKey{}).(*atomic.Bool); ok && sent.Load() {
		return nil, errBroken
	}
	return nil, nil
}

// repeatable reports whether the body of a request can be kept for another attempt.
func repeatable(r *http.Request) bool {
	return r.ContentLength >= 0 && r.ContentLength <= maxRepeatableBody && len(r.Trailer) == 0
}

// keepBody reads a small body into memory, and returns a function that makes r.Body begin again. The function is nil
// if the body is too large, of unknown size, or followed by trailers.
func keepBody(r *http.Request) (rewind func(), err error) {
	if r.ContentLength == 0 || r.Body == nil {
		return func() {}, nil
	}
	if !repeatable(r) {
		return nil, nil
	}

	body := make([]byte, r.ContentLength)
	_, err = io.ReadFull(r.Body, body)
	rewind = func() { r.Body = io.NopCloser(bytes.NewReader(body)) }
	rewind()
	return rewind, err
}

// awaitDeposed returns when ctx ends, or when m has not been master for five to ten seconds. The caller then aborts its
// request to m. If m's machine is dead, the kernel would keep retransmitting that request for a quarter of an hour.
func (c *Cluster) awaitDeposed(ctx context.Context, m Master) {
	for missed := 0; missed < 2 && ctx.Err() == nil; missed++ {
		timing.Sleep(ctx, reachTimeout/2)
		if c.Who() == m {
			missed = -1 // the loop's increment makes this 0
		}
	}
}

// originalURL returns a copy of the URL that the client has requested, before middleware such as http.StripPrefix
// changed it.
func originalURL(r *http.Request) *url.URL {
	if u, err := url.ParseRequestURI(r.RequestURI); err == nil {
		return u
	}
	return new(*r.URL) // the program has made this request itself
}

// newTransport returns an HTTP transport that uses TCP keepalives to detect a dead machine within seconds.
// The kernel sends no keepalives while data is unacknowledged, so Cluster.forward handles that case itself.
func newTransport() *http.Transport {
	keepAlive := net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 5}
	dialer := net.Dialer{Timeout: time.Second, KeepAliveConfig: keepAlive}
	var protocols http.Protocols
	protocols.SetHTTP1(true) // HTTP/2 repeats requests without asking refuseRepeat

	return &http.Transport{
		Protocols:           &protocols,
		Proxy:               refuseRepeat,
		DialContext:         dialer.DialContext,
		IdleConnTimeout:     idleTimeout,
		MaxIdleConnsPerHost: 100,
		DisableCompression:  true, // otherwise it would add Accept-Encoding to requests
	}
}

// parseAddr parses and checks a Config.Addr, in which http:// may be left out.
func parseAddr(addr string) (*url.URL, error) {
	whole := addr
	if !strings.Contains(addr, "://") {
		whole = "http://" + addr
	}

	u, err := url.Parse(whole)
	if err == nil {
		err = checkAddr(u)
	}
	if err != nil {
		return nil, fmt.Errorf("ha: Config.Addr: %q: %w; "+
			"write the address of this program's HTTP server, such as 192.0.2.1:8080", addr, err)
	}
	return u, nil
}

// checkAddr returns why no request could be forwarded to an address, or nil.
func checkAddr(u *url.URL) error {
	_, badPort := strconv.ParseUint(cmp.Or(u.Port(), "80"), 10, 16)
	switch {
	case u.Hostname() == "" || u.Path != "" || net.ParseIP(u.Hostname()).IsUnspecified():
		return errors.New("the address needs a specific host, and must not have a path")
	case u.Scheme != "http" && u.Scheme != "https":
		return errors.New("the scheme must be http or https")
	case badPort != nil:
		return errors.New("the port is above 65535")
	}
	return nil
}
