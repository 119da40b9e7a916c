package httphook

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// serve starts a server that does not log panics.
func serve(t *testing.T, h http.Handler) *httptest.Server {
	t.Helper()
	s := httptest.NewUnstartedServer(h)
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.Start()
	t.Cleanup(s.Close)
	return s
}

func TestTransportWithoutAStepIsItsBase(t *testing.T) {
	var p *profiler.Profiler
	if got := Transport(p.Producer("w"), nil); got != http.DefaultTransport {
		t.Errorf("transport = %T, want http.DefaultTransport", got)
	}
}

// sink answers as its path says, with the id that it got.
func sink(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/refuse":
		http.Error(w, "no", http.StatusConflict)
	case "/abort":
		panic(http.ErrAbortHandler)
	case "/slow":
		<-r.Context().Done()
	case "/again":
		http.Redirect(w, r, "/", http.StatusSeeOther)
	case "/elsewhere":
		http.Redirect(w, r, "/", http.StatusTemporaryRedirect)
	case "/switch":
		c, rw, err := w.(http.Hijacker).Hijack()
		if err != nil {
			panic(err)
		}
		defer c.Close()
		fmt.Fprintf(rw, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
		rw.Flush()
		line, _ := rw.ReadString('\n')
		_, _ = rw.WriteString(line)
		rw.Flush()
	default:
		w.WriteHeader(http.StatusOK)
		w.(http.Flusher).Flush() // the headers first, then the body
		_, _ = io.WriteString(w, r.Header.Get(Header)+strings.Repeat(".", 1<<16))
	}
}

func TestTransport(t *testing.T) {
	for _, tt := range []struct {
		path, header string
		want         []string
		code         int // 0: an error
	}{
		{"/", "", []string{"m1 publish completed"}, 200},
		{"/", "mine", []string{"m1 publish completed"}, 200},
		{"/refuse", "", []string{"m1 publish failed: status 409 Conflict"}, 409},
		{"/abort", "", []string{"m1 publish failed: EOF"}, 0},
		{"/elsewhere", "", []string{"m1 publish failed: status 307 Temporary Redirect", "m1 publish completed"}, 200},
		{"/again", "", []string{"m1 publish completed", "m1 publish completed"}, 200},
	} {
		for _, opts := range [][]profiler.StepOption{nil, {profiler.Fence()}} {
			t.Run(fmt.Sprint(tt.path, tt.header, len(opts)), func(t *testing.T) {
				var e profilertest.Ear
				p := profilertest.Listen(t, &e)
				s := serve(t, http.HandlerFunc(sink))
				base := &http.Transport{}
				defer base.CloseIdleConnections()
				c := http.Client{Transport: Transport(p.Producer("publish", opts...), base)}
				ctx, span, _ := p.Workflow("w", profiler.Again()).Begin(t.Context(), "m1")
				r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.URL+tt.path, strings.NewReader("x"))
				if err != nil {
					t.Fatal(err)
				}
				want := "m1"
				if tt.header != "" {
					r.Header.Set(Header, tt.header)
					want = tt.header
				}
				resp, err := c.Do(r)
				if (err == nil) != (tt.code != 0) {
					t.Fatal(err)
				}
				if err == nil {
					b, err := io.ReadAll(resp.Body) // after the step has ended
					resp.Body.Close()
					if err != nil || resp.StatusCode != tt.code {
						t.Errorf("status %d and read error %v, want %d and none", resp.StatusCode, err, tt.code)
					}
					if got := strings.TrimRight(string(b), "."); tt.code == 200 && got != want {
						t.Errorf("the sink got id %q, want %q", got, want)
					}
				}
				if tt.header == "" && r.Header.Get(Header) != "" {
					t.Error("the caller's request was changed")
				}
				span.End(nil)
				equal(t, profilertest.Ends(t, p, &e), append(tt.want, "m1 w completed")...)
			})
		}
	}
}

type closed struct {
	io.Reader
	n int
}

func (c *closed) Close() error { c.n++; return nil }

func TestRefusedRequestIsNotSentAndItsBodyIsClosed(t *testing.T) {
	e := profilertest.Ear{Shut: profilertest.ErrShut}
	p := profilertest.Listen(t, &e)
	hits := 0
	s := serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { hits++ }))
	b := &closed{Reader: strings.NewReader("x")}
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.URL, b)
	if err != nil {
		t.Fatal(err)
	}
	ctx, span, _ := p.Workflow("w", profiler.Again()).Begin(r.Context(), "m1")
	defer span.End(nil)
	_, err = Transport(p.Producer("publish"), nil).RoundTrip(r.WithContext(ctx))
	if !errors.Is(err, profilertest.ErrShut) {
		t.Errorf("got %v", err)
	}
	s.Close()
	if hits != 0 || b.n != 1 {
		t.Errorf("%d requests, body closed %d times", hits, b.n)
	}
}

func TestFencedRequestEndsWithItsStep(t *testing.T) {
	var e profilertest.Ear
	p := profilertest.Listen(t, &e)
	s := serve(t, http.HandlerFunc(sink))
	base := &http.Transport{}
	defer base.CloseIdleConnections()
	ctx, span, _ := p.Workflow("w", profiler.Again()).Begin(t.Context(), "m1")
	defer span.End(nil)
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL+"/slow", nil)
	if err != nil {
		t.Fatal(err)
	}
	step := p.Producer("publish", profiler.Fence(), profiler.Timeout(50*time.Millisecond))
	_, err = Transport(step, base).RoundTrip(r)
	if !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

// TestSwitch: the body of a switched protocol can still be written to.
func TestSwitch(t *testing.T) {
	p := profilertest.Listen(t, new(profilertest.Ear))
	s := serve(t, http.HandlerFunc(sink))
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL+"/switch", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set(Header, "m1")
	r.Header.Set("Connection", "Upgrade")
	r.Header.Set("Upgrade", "echo")
	resp, err := Transport(p.Producer("publish", profiler.Fence()), nil).RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if _, err := io.WriteString(resp.Body.(io.Writer), "hello\n"); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(resp.Body).ReadString('\n'); line != "hello\n" || err != nil {
		t.Errorf("read %q, %v; want the line hello", line, err)
	}
}

// TestIDs: whatever a message is called, the call goes through and the id arrives.
func TestIDs(t *testing.T) {
	p, _ := profiler.New(profiler.Config{}) // A ledger would refuse the id that is not UTF-8.
	s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, ID(r)) }))
	base := &http.Transport{}
	defer base.CloseIdleConnections()
	c := http.Client{Transport: Transport(p.Producer("publish"), base)}
	for _, id := range []string{"o-17", "Bestellung für Åse", "a\nb", "\x00\x7f", " padded\t", "100%", "a%0Ab", "\xff"} {
		ctx, span, _ := p.Workflow("w", profiler.Again()).Begin(t.Context(), id)
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL, nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := c.Do(r)
		if err != nil {
			t.Fatalf("the request with the id %q failed: %v", id, err)
		}
		got, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		span.End(nil)
		if err != nil || string(got) != id {
			t.Errorf("%q arrives as %q, %v", id, got, err)
		}
	}
}
