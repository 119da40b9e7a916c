package ha

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// The transport sends a request with an Idempotency-Key again if a reused connection breaks. If that second dial fails,
// the master has received the request all the same.
func TestForwardToAMasterThatDiesInTheHandler(t *testing.T) {
	var server *httptest.Server
	server = httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/die" {
			_ = server.Listener.Close()
			panic(http.ErrAbortHandler)
		}
	}))
	defer server.Close()
	c := &Cluster{transport: newTransport()}
	c.transport.MaxConnsPerHost = 1 // the second request reuses the connection of the first
	defer c.transport.CloseIdleConnections()
	for _, tt := range []struct {
		path string
		sent bool
		code int
	}{
		{"/live", true, http.StatusOK},
		{"/die", true, http.StatusBadGateway},
		{"/dead", false, http.StatusOK}, // nothing is written, and the next master gets the request
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, tt.path, nil)
		r.Header.Set("Idempotency-Key", "1")
		sent := c.forward(w, r, masterInfo{Master: Master{Addr: server.URL}}, nil) == nil
		if sent != tt.sent || w.Code != tt.code {
			t.Errorf("%s: sent is %v with status %d, want %v with %d", tt.path, sent, w.Code, tt.sent, tt.code)
		}
	}
}

func TestForwardToAnUnknownCertificate(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	c := &Cluster{transport: newTransport()}
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil)
	if err := c.forward(w, r, masterInfo{Master: Master{Addr: server.URL}}, nil); err == nil {
		t.Errorf("a request that was never sent has the answer %d %s", w.Code, w.Body)
	}
}

func TestForwardedBody(t *testing.T) {
	system.MostlyWaits(t)
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = asReceived(r, "")
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Sum", r.Trailer.Get("Sum"))
	}))
	defer master.Close()
	c := &Cluster{transport: newTransport()}
	defer c.transport.CloseIdleConnections()
	slave := httptest.NewServer(http.MaxBytesHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = c.forward(w, r, masterInfo{Master: Master{Addr: master.URL}}, nil) // the test sees that in the answer
	}), 5))
	defer slave.Close()
	for _, tt := range []struct {
		body, sum string
		length    int64
		code      int
	}{
		{"small", "1", -1, http.StatusOK},
		{"too large", "", -1, http.StatusRequestEntityTooLarge},
		{"too large", "", 9, http.StatusRequestEntityTooLarge},
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, slave.URL, strings.NewReader(tt.body))
		if err != nil {
			t.Fatal(err)
		}
		r.ContentLength, r.Trailer = tt.length, http.Header{"Sum": {"1"}}
		answer, err := slave.Client().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = answer.Body.Close()
		if sum := answer.Header.Get("Sum"); answer.StatusCode != tt.code || sum != tt.sum {
			t.Errorf("%+v: the status is %d, and the handler saw the trailer %q", tt, answer.StatusCode, sum)
		}
	}
}

// HTTP/2 has trailers after a body of known size too.
func TestTrailerOfHTTP2(t *testing.T) {
	master := serveBy(t, "HTTP/1", func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Sum", r.Trailer.Get("Sum"))
	})
	c := &Cluster{transport: newTransport()}
	defer c.transport.CloseIdleConnections()
	slave := serveBy(t, "HTTP/2", func(w http.ResponseWriter, r *http.Request) {
		_ = c.forward(w, r, masterInfo{Master: Master{Addr: master.URL}}, nil) // the test sees that in the answer
	})
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, slave.URL, strings.NewReader("body"))
	if err != nil {
		t.Fatal(err)
	}
	r.Trailer = http.Header{"Sum": {"1"}}
	answer, err := slave.Client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	_ = answer.Body.Close()
	if sum := answer.Header.Get("Sum"); sum != "1" {
		t.Errorf("the status is %d, and the handler saw the trailer %q", answer.StatusCode, sum)
	}
}
