package httphook

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// abandon sends a request, and cancels it as soon as the handler has begun. The handler goes on once the server has
// noticed that. abandon returns the ends of the steps.
func abandon(t *testing.T, http2 bool, then func(http.ResponseWriter)) []string {
	t.Helper()
	var e ear
	p := listen(t, &e)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	hooked := Handler(p.Workflow("orders"), nil, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
		then(w)
	}))
	returned := make(chan struct{})
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer close(returned)
		hooked.ServeHTTP(w, r)
	}))
	s.EnableHTTP2 = http2
	s.StartTLS()
	defer s.Close()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set(Header, "m1")
	if resp, err := s.Client().Do(r); err == nil {
		resp.Body.Close()
	}
	<-returned
	return heard(t, p, &e)
}

func TestOutcomeAfterTheCallerHasLeft(t *testing.T) {
	large := strings.Repeat("x", 8<<20)
	for _, tt := range []struct {
		name, want string
		then       func(http.ResponseWriter)
	}{
		{"nothing written", "failed: the handler wrote no response: context canceled", func(http.ResponseWriter) {}},
		{"only a status", "completed", func(w http.ResponseWriter) { w.WriteHeader(http.StatusCreated) }},
		{"a large body", "completed", func(w http.ResponseWriter) { io.WriteString(w, large) }},
		{"a copied body", "completed", func(w http.ResponseWriter) {
			io.Copy(w, io.LimitReader(strings.NewReader(large), 4<<20))
		}},
		{"a flushed body", "completed", func(w http.ResponseWriter) {
			for range 100 {
				io.WriteString(w, large[:10000])
				w.(http.Flusher).Flush()
			}
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			equal(t, abandon(t, false, tt.then), "m1 orders "+tt.want)
			equal(t, abandon(t, true, tt.then), "m1 orders "+tt.want)
		})
	}
}

// A caller that is still there must not get the server's default of 200 for a request that has failed.
func TestHandlerThatGaveUpAnswers503(t *testing.T) {
	p := listen(t, &ear{})
	ctx, cancel := context.WithCancel(t.Context())
	h := Handler(p.Workflow("orders"), nil, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { cancel() }))
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, "/", nil))
	if w.Code != http.StatusServiceUnavailable {
		t.Errorf("the status is %d", w.Code)
	}
}
