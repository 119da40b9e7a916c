package httphook

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// Holding a response back must change neither what the client gets, nor what the handler sees.
func TestHeldResponseIsTheSame(t *testing.T) {
	const long = 64 << 10
	for name, handler := range map[string]func(http.ResponseWriter) error{
		"a detected type": func(w http.ResponseWriter) error {
			_, err := io.WriteString(w, "<html>"+strings.Repeat("x", long))
			return err
		},
		"late headers and trailers": func(w http.ResponseWriter) error {
			w.Header().Set("Trailer", "Sum")
			w.Header().Set("Early", "1")
			_, err := io.WriteString(w, "<html>")
			w.Header().Del("Early")
			w.Header().Set("Late", "1")
			w.Header().Set("Sum", "7")
			w.WriteHeader(http.StatusTeapot)
			return err
		},
		"early hints": func(w http.ResponseWriter) error {
			w.WriteHeader(http.StatusEarlyHints)
			w.WriteHeader(http.StatusInternalServerError)
			return nil
		},
		"a body after 304": func(w http.ResponseWriter) error {
			w.WriteHeader(http.StatusNotModified)
			_, err := io.WriteString(w, "x")
			return err
		},
		"an empty copy": func(w http.ResponseWriter) error {
			_, err := io.Copy(w, io.LimitReader(strings.NewReader(""), 1))
			w.WriteHeader(http.StatusNotFound)
			return err
		},
		"a long copy": func(w http.ResponseWriter) error {
			_, _ = io.WriteString(w, "first")
			n, err := io.Copy(w, io.LimitReader(strings.NewReader(strings.Repeat("abc", long)), 3*long))
			return errors.Join(err, fmt.Errorf("%d bytes", n))
		},
	} {
		for _, http2 := range []bool{false, true} {
			bare := exchange(t, http2, handler, func(h http.Handler) http.Handler { return h })
			held := exchange(t, http2, handler, func(h http.Handler) http.Handler { return idempotent(t, h) })
			if bare != held {
				t.Errorf("%s, HTTP/2 %v:\n%.300s\nbecomes\n%.300s", name, http2, bare, held)
			}
		}
	}
}

// exchange returns a text with the handler's result and the whole response.
func exchange(
	t *testing.T, http2 bool, handler func(http.ResponseWriter) error, wrap func(http.Handler) http.Handler,
) string {
	t.Helper()
	result := make(chan error, 1)
	s := httptest.NewUnstartedServer(wrap(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header()["Date"] = nil
		result <- handler(w)
	})))
	s.EnableHTTP2 = http2
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	defer s.Close()

	r, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, s.URL, nil)
	r.Header.Set("Account", "north")
	r.Header.Set("Idempotency-Key", "k")
	resp, err := s.Client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	return fmt.Sprint(<-result, resp.StatusCode, resp.Header, resp.Trailer, err, string(body))
}

func TestWriteBeyondTheContentLengthFails(t *testing.T) {
	var first, second error
	s := newShop(t, Options{}, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "2")
		_, first = io.WriteString(w, "ab")
		_, second = io.WriteString(w, "c")
	})

	w := s.post("k", "")
	if first != nil || !errors.Is(second, http.ErrContentLength) || w.Body.String() != "ab" {
		t.Errorf("errors = %v and %v, body = %q; want only the second write to fail", first, second, w.Body)
	}
}

func TestNothingIsSentWhileTheHandlerRuns(t *testing.T) {
	const size = 1 << 20
	w := httptest.NewRecorder()
	early := -1
	h := idempotent(t, http.HandlerFunc(func(held http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(held, strings.Repeat("x", size))
		held.(http.Flusher).Flush()
		early = w.Body.Len()
	}))

	h.ServeHTTP(w, (&shop{t: t}).request("k", ""))
	if early != 0 || w.Body.Len() != size {
		t.Errorf("%d of %d bytes were sent early, want 0 of %d", early, w.Body.Len(), size)
	}
}

// Echo writes the error of a handler only after its middleware has returned.
func TestResponseAfterTheReturnIsSent(t *testing.T) {
	var kept http.ResponseWriter
	w := newShop(t, Options{}, func(w http.ResponseWriter, _ *http.Request) { kept = w }).post("k", "")

	kept.WriteHeader(http.StatusGone)
	_, _ = io.WriteString(kept, "late")
	if w.Code != http.StatusGone || w.Body.String() != "late" {
		t.Errorf("response = %d %q, want 410 and late", w.Code, w.Body)
	}
}
