package frameworks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

type hook = func(http.Handler) http.Handler

// routers has a constructor for each framework. A router has its usual recovery, then the hook, and then a route
// /SCENARIO for each scenario, which calls handled.
var routers = map[string]func(inside hook, handled func()) http.Handler{
	"net/http": plainRouter,
	"chi":      chiRouter,
	"Echo":     echoRouter,
}

// scenarios says for each whether its handler succeeds.
var scenarios = map[string]bool{
	"success":    true,  // 201 with a header and JSON
	"empty":      true,  // 204
	"silence":    true,  // the handler writes nothing
	"error":      false, // 503, in the usual way of the framework
	"abort":      false, // 403 from a middleware, before the handler
	"panic":      false,
	"late-panic": false, // a panic after the response has begun
	"timeout":    false, // the framework's own timeout, inside the hook
}

const timeout = 10 * time.Millisecond

var errClosed = errors.New("the warehouse is closed")

func TestMain(m *testing.M) {
	log.SetOutput(io.Discard) // the servers and some frameworks log each panic
	os.Exit(m.Run())
}

func none(next http.Handler) http.Handler { return next }

func middlewareOf(p *profiler.Profiler) hook {
	caller := func(*http.Request) string { return "north" }
	return httphook.Middleware(p.Workflow("orders"), httphook.Options{Caller: caller})
}

// answer is all that a caller gets. Its status is 0 if the connection was aborted.
type answer struct {
	status       int
	header, body string
	replayed     bool
}

// serve starts a server, and returns a function that posts to it. That waits until the server's handler has returned.
func serve(t *testing.T, h http.Handler) (post func(scenario string) answer) {
	t.Helper()
	returned := make(chan struct{}, 1)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() { returned <- struct{}{} }()
		h.ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	return func(scenario string) answer {
		order := strings.NewReader("cheese")
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, s.URL+"/"+scenario, order)
		r.GetBody = nil // otherwise the client itself repeats a request with a key
		r.Header.Set("Idempotency-Key", scenario)
		resp, err := s.Client().Do(r)
		if <-returned; err != nil {
			return answer{}
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		replayed := resp.Header.Get("Idempotent-Replayed") == "true"
		resp.Header.Del("Date")
		resp.Header.Del("Idempotent-Replayed")
		return answer{resp.StatusCode, fmt.Sprint(resp.Header), fmt.Sprint(string(body), err), replayed}
	}
}

// setup is the hook at one place in one framework.
type setup struct {
	framework string
	inside    bool
}

// each runs a test for each setup.
func each(t *testing.T, test func(*testing.T, setup)) {
	t.Helper()
	for framework := range routers {
		for place, inside := range map[string]bool{"inside": true, "around": false} {
			t.Run(place+" "+framework, func(t *testing.T) { test(t, setup{framework, inside}) })
		}
	}
}

func (s setup) handler(p *profiler.Profiler, handled func()) http.Handler {
	if s.inside {
		return routers[s.framework](middlewareOf(p), handled)
	}
	return middlewareOf(p)(routers[s.framework](none, handled))
}

func TestCallerGetsTheSameWithAndWithoutAHook(t *testing.T) {
	each(t, func(t *testing.T, s setup) {
		p, _ := profilertest.New(t)
		var calls atomic.Int32
		bare := serve(t, routers[s.framework](none, func() {}))
		hooked := serve(t, s.handler(p, func() { calls.Add(1) }))
		for _, scenario := range slices.Sorted(maps.Keys(scenarios)) {
			want, got, done := bare(scenario), hooked(scenario), scenarios[scenario]
			switch {
			case scenario == "late-panic" && s.inside && want.status != 0:
				// The hook discards the response that it holds, and the recovery answers.
				if want = got; got.status != http.StatusInternalServerError {
					t.Errorf("%s: got %+v, want 500", scenario, got)
				}
			case scenario == "late-panic":
				done = want.status == http.StatusCreated // the hook sees only what the recovery has left
			case scenario == "silence":
				done = s.framework == "Gin" && !s.inside // Gin's engine writes the status 200 itself
			}
			if got != want {
				t.Errorf("%s: got\n%+v, want\n%+v", scenario, got, want)
			}

			calls.Store(0)
			again := hooked(scenario)
			want.replayed = done
			if again != want || (calls.Load() == 0) != done {
				t.Errorf("%s: after %d calls, the repetition gets\n%+v, want\n%+v", scenario, calls.Load(), again, want)
			}
		}
	})
}

func TestNoFrameworkSendsASuccessThatIsNotCommitted(t *testing.T) {
	each(t, func(t *testing.T, s setup) {
		for _, scenario := range []string{"success", "empty", "silence"} {
			p, takeover := profilertest.New(t)
			got := serve(t, s.handler(p, func() { takeover() }))(scenario)
			if got.status != 0 && got.status < http.StatusInternalServerError {
				t.Errorf("%s: got %+v", scenario, got)
			}
		}
	})
}

// expire waits for the end of a request's context.
func expire(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}
