package ha

import (
	"net/http"
	"net/http/httptest"
	"testing"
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
	c := &Cluster{peers: newTransport()}
	c.peers.MaxConnsPerHost = 1 // the second request reuses the connection of the first
	defer c.peers.CloseIdleConnections()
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
		if sent := c.forward(w, r, known{Master: Master{Addr: server.URL}}, nil); sent != tt.sent || w.Code != tt.code {
			t.Errorf("%s: sent is %v with status %d, want %v with %d", tt.path, sent, w.Code, tt.sent, tt.code)
		}
	}
}
