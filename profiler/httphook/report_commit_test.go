package httphook

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/delivery/deliverytest"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func writes(size int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for range size / 1024 {
			_, _ = io.WriteString(w, strings.Repeat("x", 1024))
		}
	}
}

func TestWhatIsSentBeforeTheCommit(t *testing.T) {
	for _, tt := range []struct {
		name         string
		handler      http.HandlerFunc
		early, total int
	}{
		{"64 KiB", writes(64 << 10), 0, 64 << 10},
		{"65 KiB", writes(65 << 10), 65 << 10, 65 << 10},
		{"a flush", func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, "abc")
			w.(http.Flusher).Flush()
		}, 3, 3},
	} {
		w, early, open := httptest.NewRecorder(), -1, -1
		var p *profiler.Profiler
		p, plugin := deliverytest.Listen(t, func() error {
			early, open = w.Body.Len(), p.Stats().Open
			return nil
		})
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", nil)
		r.Header.Set(Header, "m1")
		Handler(p.Workflow("orders", profiler.Once()), nil, tt.handler).ServeHTTP(w, r)
		if early != tt.early || w.Body.Len() != tt.total || open != 0 || !plugin.Declared("m1").Repeats {
			t.Errorf("%s: %d of %d bytes were sent before the commit, with %d messages open; declared %+v",
				tt.name, early, w.Body.Len(), open, plugin.Declared("m1"))
		}
	}
}

func TestAnswerWhenMastershipEndsFirst(t *testing.T) {
	p, _ := deliverytest.Listen(t, func() error { return deliverytest.ErrDeposed })
	plain, once := p.Workflow("orders"), p.Workflow("orders", profiler.Once())
	status := func(code int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
	}
	for _, tt := range []struct {
		id      string
		step    *profiler.Step
		handler http.HandlerFunc
		want    int // 0: no answer
	}{
		{"without Once or a fence", plain, writes(8 << 10), 200},
		{"nothing written", once, writes(0), 0},
		{"a copied body", once, func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.Copy(w, io.LimitReader(strings.NewReader(strings.Repeat("x", maxHeld)), maxHeld))
		}, 0},
		{"a fence after the body", plain, func(w http.ResponseWriter, r *http.Request) {
			writes(8<<10)(w, r)
			_ = p.Producer("ship", profiler.Fence()).Do(r.Context(), "", func(context.Context) error { return nil })
		}, 0},
		{"done", once, nil, 0},
		{"a final refusal", once, status(400), 0},
		{"a request to repeat", once, status(503), 503},
	} {
		if code, _, err := get(t, serve(t, Handler(tt.step, nil, tt.handler)), tt.id); code != tt.want {
			t.Errorf("%s: got %d, %v", tt.id, code, err)
		}
	}
}

func TestOnlyADuplicateUnderWayHasRetryAfter(t *testing.T) {
	p := listen(t, &ear{done: "done"})
	var h http.Handler
	call := func(id string) string {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", nil)
		r.Header.Set(Header, id)
		h.ServeHTTP(w, r)
		return fmt.Sprint(w.Code, w.Header()["Retry-After"])
	}
	var underWay string
	h = Handler(p.Workflow("orders", profiler.Once()), nil, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		underWay = call("new")
	}))
	call("new")
	equal(t, []string{underWay, call("done")}, "409 [1]", "409 []")
}

// Holding a response back must change neither what the client gets, nor what the handler sees.
func TestHeldResponseIsTheSame(t *testing.T) {
	p := listen(t, &ear{})
	for name, handler := range map[string]func(http.ResponseWriter) error{
		"a detected type": func(w http.ResponseWriter) error {
			_, err := io.WriteString(w, "<html>"+strings.Repeat("x", maxHeld))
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
			n, err := io.Copy(w, io.LimitReader(strings.NewReader(strings.Repeat("abc", maxHeld)), 3*maxHeld))
			return errors.Join(err, fmt.Errorf("%d bytes", n))
		},
	} {
		for _, http2 := range []bool{false, true} {
			bare, hooked := exchange(t, nil, http2, handler), exchange(t, p.Workflow("w"), http2, handler)
			if bare != hooked {
				t.Errorf("%s, HTTP/2 %v:\n%.300s\nbecomes\n%.300s", name, http2, bare, hooked)
			}
		}
	}
}

// exchange returns a text with the handler's result and the whole response.
func exchange(t *testing.T, step *profiler.Step, http2 bool, handler func(http.ResponseWriter) error) string {
	t.Helper()
	result := make(chan error, 1)
	s := httptest.NewUnstartedServer(Handler(step, nil, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header()["Date"] = nil
		result <- handler(w)
	})))
	s.EnableHTTP2, s.Config.ErrorLog = http2, log.New(io.Discard, "", 0)
	s.StartTLS()
	defer s.Close()
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL, nil)
	resp, err := s.Client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return fmt.Sprint(<-result, resp.StatusCode, resp.Header, resp.Trailer, err, string(body))
}

func TestStatusIsSentBeforeAHijack(t *testing.T) {
	p := listen(t, &ear{})
	s := serve(t, Handler(p.Workflow("w"), nil, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusOK)
		if conn, _, err := w.(http.Hijacker).Hijack(); err == nil {
			conn.Close()
		}
	})))
	conn, err := net.Dial("tcp", s.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: shop\r\n\r\n")
	if line, err := bufio.NewReader(conn).ReadString('\n'); line != "HTTP/1.1 200 OK\r\n" {
		t.Errorf("got %q, %v", line, err)
	}
}
