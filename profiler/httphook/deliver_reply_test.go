package httphook

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
)

func TestResponseIsReplayedWholeOrNotAtAll(t *testing.T) {
	for name, c := range map[string]struct {
		status, body, padding int
		// length is the declared Content-Length, if there is one.
		length string
		// instead is the status that replaces the response, or 0 if that is replayed.
		instead int
	}{
		"the largest body":     {status: 201, body: 64 << 10},
		"the declared length":  {status: 200, body: 9, length: "9"},
		"a length under a 304": {status: 304, length: "9"},

		"a larger body":     {status: 201, body: 64<<10 + 1, instead: 208},
		"large headers":     {status: 303, body: 5, padding: 1 << 20, instead: 208},
		"too few bytes":     {status: 200, body: 9, length: "100", instead: 208},
		"too many bytes":    {status: 200, body: 9, length: "5", instead: 208},
		"a large rejection": {status: 402, body: 1 << 17, instead: 402},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t, Options{}, func(w http.ResponseWriter, r *http.Request) {
				_ = charge(r.Context())
				w.Header().Set("Location", "/orders/1")
				w.Header().Set("Padding", strings.Repeat("x", c.padding))
				if c.length != "" {
					w.Header().Set("Content-Length", c.length)
				}

				w.WriteHeader(c.status)
				_, _ = io.WriteString(w, strings.Repeat("x", c.body))
			})
			s.post("k", "")
			w := s.post("k", "")

			equal(t, w.Header()["Location"], "/orders/1")
			if s.calls != 1 {
				t.Errorf("calls = %d, want 1", s.calls)
			}
			if c.instead == 0 {
				if w.Code != c.status || w.Body.Len() != c.body {
					t.Errorf("the repetition gets %d with %d bytes, want the first response", w.Code, w.Body.Len())
				}
				return
			}

			equal(t, w.Header()["Idempotent-Replayed-Status"], strconv.Itoa(c.status))
			equal(t, w.Header()["Content-Type"], "text/plain; charset=utf-8")
			if w.Code != c.instead || !strings.Contains(w.Body.String(), "is not available") {
				t.Errorf("the repetition gets %d %.100q, want %d and a sentence", w.Code, w.Body, c.instead)
			}
		})
	}
}
