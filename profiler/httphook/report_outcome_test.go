package httphook

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"time"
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
		{"a large body", "completed", func(w http.ResponseWriter) { _, _ = io.WriteString(w, large) }},
		{"a copied body", "completed", func(w http.ResponseWriter) {
			_, _ = io.Copy(w, io.LimitReader(strings.NewReader(large), 4<<20))
		}},
		{"an aborted copy, as of a ReverseProxy", "completed", func(w http.ResponseWriter) {
			_, _ = io.WriteString(w, large)
			panic(http.ErrAbortHandler)
		}},
		{"an abort without an answer", "panicked", func(http.ResponseWriter) { panic(http.ErrAbortHandler) }},
		{"a flushed body", "completed", func(w http.ResponseWriter) {
			for range 100 {
				_, _ = io.WriteString(w, large[:10000])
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
	h := Handler(p.Workflow("orders"), nil, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	}))
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, "/", nil))
	if w.Code != http.StatusServiceUnavailable {
		t.Errorf("the status is %d", w.Code)
	}
}

// Many handlers leave the status 200 to the server. Such a handler is done, unless it may have seen its caller leave.
func TestSilentHandlerWhoseCallerHasLeft(t *testing.T) {
	const gaveUp = "failed: the handler wrote no response: context canceled"
	for _, tt := range []struct {
		name, want string
		body       io.Reader
		handler    func(r *http.Request, leave func())
	}{
		{"finishes its work", "completed", strings.NewReader("order"), func(r *http.Request, leave func()) {
			_, _ = io.ReadAll(r.Body)
			_ = r.Context().Err()
			leave()
			_ = context.WithoutCancel(r.Context()).Done()
		}},
		{"checks its context", gaveUp, nil, func(r *http.Request, leave func()) {
			leave()
			_ = r.Context().Err()
		}},
		{"checks the cause", gaveUp, nil, func(r *http.Request, leave func()) {
			leave()
			_ = context.Cause(r.Context())
		}},
		{"derives a context", gaveUp, nil, func(r *http.Request, leave func()) {
			ctx, cancel := context.WithCancel(r.Context())
			defer cancel()
			leave()
			<-ctx.Done()
		}},
		{"gets half a body", gaveUp, iotest.ErrReader(io.ErrUnexpectedEOF), func(r *http.Request, leave func()) {
			leave()
			_, _ = io.ReadAll(r.Body)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var e ear
			p := listen(t, &e)
			ctx, leave := context.WithCancel(t.Context())
			defer leave()
			r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", tt.body)
			r.Header.Set(Header, "m1")
			silent := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { tt.handler(r, leave) })
			Handler(p.Workflow("orders"), nil, silent).ServeHTTP(httptest.NewRecorder(), r)
			equal(t, heard(t, p, &e), "m1 orders "+tt.want)
		})
	}
}

// The writer of TimeoutHandler cannot flush, so a handler that tries it can still answer with an error.
func TestErrorAfterAnUnsupportedFlushHasFailed(t *testing.T) {
	var e ear
	p := listen(t, &e)
	h := Handler(p.Workflow("orders"), nil, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if err := http.NewResponseController(w).Flush(); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	}))
	_, _, _ = get(t, serve(t, http.TimeoutHandler(h, time.Hour, "")), "m1")
	equal(t, heard(t, p, &e), "m1 orders failed: status 500 Internal Server Error")
}

// logged is the writer of a middleware that leaves all optional methods to http.ResponseController.
type logged struct{ http.ResponseWriter }

func (w logged) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func TestHijackBehindMiddlewareIsAnAnswer(t *testing.T) {
	var e ear
	p := listen(t, &e)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	h := Handler(p.Workflow("socket"), nil, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		conn.Close()
		cancel()
		<-r.Context().Done()
	}))
	returned := make(chan struct{})
	_, _, _ = get(t, serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer close(returned)
		h.ServeHTTP(logged{w}, r.WithContext(ctx))
	})), "m1")
	<-returned
	equal(t, heard(t, p, &e), "m1 socket completed")
}
