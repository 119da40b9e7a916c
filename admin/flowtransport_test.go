package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// transportRig is a server on a Unix socket, and a client with a flowTransport.
type transportRig struct {
	server   *httptest.Server
	client   http.Client
	accepted atomic.Int32
}

func newTransportRig(t *testing.T, h http.HandlerFunc) *transportRig {
	path := filepath.Join(system.SocketDir(t), "a.sock")
	listener, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}

	r := &transportRig{client: http.Client{Transport: &flowTransport{path: path}}}
	count := func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			r.accepted.Add(1)
		}
	}
	r.server = &httptest.Server{
		Listener: listener,
		Config:   &http.Server{Handler: h, ConnState: count, ReadHeaderTimeout: headerTimeout},
	}
	r.server.Start()
	t.Cleanup(r.server.Close)
	t.Cleanup(r.client.CloseIdleConnections)
	return r
}

// post sends a request, and passes the body of the response to read.
func (r *transportRig) post(ctx context.Context, body string, read func(io.Reader) ([]byte, error)) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://instance/", strings.NewReader(body))
	if err != nil {
		return "", err
	}

	resp, err := r.client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()

	answer, err := read(resp.Body)
	return string(answer), err
}

func TestFlowTransportReusesOnlyAnIntactConnection(t *testing.T) {
	r := newTransportRig(t, func(w http.ResponseWriter, req *http.Request) { _, _ = io.Copy(w, req.Body) })
	wantEcho := func(text string, connections int32) {
		t.Helper()
		if got, err := r.post(t.Context(), text, io.ReadAll); got != text || err != nil {
			t.Errorf("the answer is %q with the error %v, want %q", got, err, text)
		}
		if got := r.accepted.Load(); got != connections {
			t.Errorf("%s: the server has accepted %d connections, want %d", text, got, connections)
		}
	}

	wantEcho("the first request", 1)
	wantEcho("the second request", 1)

	r.server.CloseClientConnections()
	wantEcho("after the server has closed the connection", 2)

	if _, err := r.post(t.Context(), "unread", func(io.Reader) ([]byte, error) { return nil, nil }); err != nil {
		t.Fatal(err)
	}
	wantEcho("after an answer that was not read", 3)
}

func TestFlowTransportEndsWithTheContext(t *testing.T) {
	for _, sendsHeader := range []bool{false, true} {
		t.Run("header="+strconv.FormatBool(sendsHeader), func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()

			r := newTransportRig(t, func(w http.ResponseWriter, req *http.Request) {
				if sendsHeader {
					_ = http.NewResponseController(w).Flush()
				} else {
					cancel()
				}
				<-req.Context().Done()
			})

			_, err := r.post(ctx, "", func(body io.Reader) ([]byte, error) {
				cancel()
				return io.ReadAll(body)
			})
			if !errors.Is(err, context.Canceled) {
				t.Errorf("the error is %v, want %v", err, context.Canceled)
			}
		})
	}
}

func TestFlowTransportReadsAnEarlyRefusal(t *testing.T) {
	r := newTransportRig(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "too large") })

	got, err := r.post(t.Context(), strings.Repeat("x", 4<<20), io.ReadAll)
	if got != "too large" || err != nil {
		t.Errorf("the answer is %q with the error %v, want the refusal", got, err)
	}
}
