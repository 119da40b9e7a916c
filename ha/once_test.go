package ha

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// The master lives on after a panic, so a second attempt of the transport would reach the handler. Each protocol of
// package http has its own rules for such attempts.
func TestForwardToAHandlerThatPanics(t *testing.T) {
	for _, protocol := range []string{"HTTP/1", "TLS", "HTTP/2"} {
		t.Run(protocol, func(t *testing.T) {
			var calls atomic.Int32
			master := serveBy(t, protocol, func(_ http.ResponseWriter, r *http.Request) {
				if r.ProtoMajor != 1 {
					t.Errorf("the request was forwarded by %s, whose repeats refuseRepeat does not see", r.Proto)
				}
				if r.URL.Path == "/panic" {
					calls.Add(1)
					panic(http.ErrAbortHandler)
				}
			})
			c := &Cluster{transport: newTransport()}
			c.transport.MaxConnsPerHost = 1 // the second request reuses the connection of the first
			if trusts := master.Client().Transport.(*http.Transport).TLSClientConfig; trusts != nil {
				c.transport.TLSClientConfig = trusts.Clone()
				c.transport.TLSClientConfig.NextProtos = nil
			}
			defer c.transport.CloseIdleConnections()
			slave := serveBy(t, protocol, func(w http.ResponseWriter, r *http.Request) {
				if err := c.forward(w, r, masterInfo{Master: Master{Addr: master.URL}}, nil); err != nil {
					t.Errorf("OnMaster would send the request again: %v", err)
				}
			})
			for _, tt := range []struct{ method, body string }{
				{"GET", ""}, {"HEAD", ""}, {"OPTIONS", ""}, {"POST", ""}, {"DELETE", ""}, {"GET", "x"}, {"PUT", "x"},
			} {
				calls.Store(0)
				got := ""
				for _, path := range []string{"/live", "/panic"} {
					r, err := http.NewRequestWithContext(t.Context(), tt.method, slave.URL+path,
						strings.NewReader(tt.body))
					if err != nil {
						t.Fatal(err)
					}
					r.Header.Set("Idempotency-Key", "1")
					answer, err := slave.Client().Do(r)
					if err != nil {
						t.Fatal(err)
					}
					_, _ = io.Copy(io.Discard, answer.Body)
					_ = answer.Body.Close()
					got += fmt.Sprint(answer.StatusCode, " ")
				}
				if got != "200 502 " || calls.Load() != 1 {
					t.Errorf("%v: the answers are %s, and the handler panicked %d times", tt, got, calls.Load())
				}
			}
		})
	}
}

func serveBy(t *testing.T, protocol string, h http.HandlerFunc) *httptest.Server {
	s := httptest.NewUnstartedServer(h)
	t.Cleanup(s.Close)
	if s.EnableHTTP2 = protocol == "HTTP/2"; protocol == "HTTP/1" {
		s.Start()
	} else {
		s.StartTLS()
	}
	return s
}

// If the master closed an idle connection first, a request that crosses that would get 502.
func TestSlaveClosesIdleConnections(t *testing.T) {
	system.MostlyWaits(t)
	closed := make(chan struct{})
	master := httptest.NewUnstartedServer(http.NotFoundHandler())
	master.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			close(closed)
		}
	}
	master.Start()
	defer master.Close()
	c := &Cluster{transport: newTransport()}
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	if err := c.forward(httptest.NewRecorder(), r, masterInfo{Master: Master{Addr: master.URL}}, nil); err != nil {
		t.Fatal(err)
	}
	select {
	case <-closed:
	case <-time.After(30 * time.Second):
		t.Error("the idle connection is still open")
	}
}
