package admin

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
)

// maxIdleConns is how many connections a flowTransport keeps. A workflow has 64 runs in progress by default, and each
// can have a caller that waits for it.
const maxIdleConns = 128

// flowTransport is the [http.RoundTripper] of a [FlowClient]. It writes and reads in the caller's goroutine. An
// [http.Transport] passes each request through two further goroutines, which costs more than the request itself.
type flowTransport struct {
	path string

	mu   sync.Mutex // guards idle
	idle []*flowConn
}

// flowConn is a connection to the instance's socket.
type flowConn struct {
	*net.UnixConn
	in  *bufio.Reader
	out *bufio.Writer
}

// RoundTrip sends a request. The instance closes idle connections, so a request that fails on a kept connection is
// repeated, which all routes of workflows allow.
func (t *flowTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx := req.Context()
	for ctx.Err() == nil {
		conn := t.takeIdle()
		if conn == nil {
			return t.dialAndSend(req)
		}
		if resp, err := t.send(conn, req); err == nil {
			return resp, nil
		}

		if req.GetBody != nil {
			req = req.WithContext(ctx)
			req.Body, _ = req.GetBody() // The bodies are in memory, so this cannot fail.
		}
	}
	return nil, context.Cause(ctx)
}

func (t *flowTransport) dialAndSend(req *http.Request) (*http.Response, error) {
	conn, err := new(net.Dialer).DialUnix(req.Context(), "unix", nil, &net.UnixAddr{Net: "unix", Name: t.path})
	if err != nil {
		return nil, err
	}
	return t.send(&flowConn{conn, bufio.NewReader(conn), bufio.NewWriter(conn)}, req)
}

// send writes a request, and reads the header of its response. The end of the request's context closes the connection.
func (t *flowTransport) send(conn *flowConn, req *http.Request) (*http.Response, error) {
	ctx := req.Context()
	body := &flowBody{transport: t, conn: conn, ctx: ctx}
	body.detach = context.AfterFunc(ctx, func() { _ = conn.Close() })

	// The instance may refuse a request before it has read all of it, so a response can follow a failed write.
	writeErr := cmp.Or(req.Write(conn.out), conn.out.Flush())
	if writeErr != nil {
		_ = conn.CloseWrite()
	}

	resp, err := http.ReadResponse(conn.in, req)
	if err != nil {
		_ = body.Close()
		return nil, cmp.Or(context.Cause(ctx), writeErr, err)
	}

	body.from = resp.Body
	body.isLast = resp.Close || writeErr != nil
	resp.Body = body
	return resp, nil
}

// takeIdle returns the connection that was used last, or nil if none is idle.
func (t *flowTransport) takeIdle() (conn *flowConn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if last := len(t.idle) - 1; last >= 0 {
		conn, t.idle = t.idle[last], t.idle[:last]
	}
	return conn
}

// keep adds a connection to the idle ones, and returns false if there are too many.
func (t *flowTransport) keep(conn *flowConn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.idle) >= maxIdleConns {
		return false
	}

	t.idle = append(t.idle, conn)
	return true
}

// CloseIdleConnections implements [http.Client.CloseIdleConnections].
func (t *flowTransport) CloseIdleConnections() {
	for conn := t.takeIdle(); conn != nil; conn = t.takeIdle() {
		_ = conn.Close()
	}
}

// flowBody is the body of a response. It owns the connection until it is closed.
type flowBody struct {
	transport *flowTransport
	conn      *flowConn // It is nil after Close.
	ctx       context.Context
	detach    func() bool // It keeps ctx from closing the connection, and returns false if that is too late.

	from   io.Reader
	isLast bool // The connection serves no further request.
	isRead bool // Read has reached the end.
}

func (b *flowBody) Read(p []byte) (int, error) {
	n, err := b.from.Read(p)
	if errors.Is(err, io.EOF) {
		b.isRead = true
	} else if err != nil {
		err = cmp.Or(context.Cause(b.ctx), err)
	}
	return n, err
}

// Close keeps the connection for the next request if the whole body was read, and otherwise closes it.
func (b *flowBody) Close() error {
	conn := b.conn
	if conn == nil {
		return nil
	}
	b.conn = nil

	isReusable := b.detach() && b.isRead && !b.isLast
	if !isReusable || !b.transport.keep(conn) {
		_ = conn.Close()
	}
	return nil
}
