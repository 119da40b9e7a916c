package httphook

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func postWithID(ctx context.Context, h http.Handler) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodPost, "/", nil)
	r.Header.Set(Header, "m1")
	h.ServeHTTP(w, r)
	return w
}

func TestFailureAfterTheReturnIsSentAndRecorded(t *testing.T) {
	for status, want := range map[int][]string{
		http.StatusAccepted: {"m1 orders completed"},
		http.StatusGone:     {"m1 orders completed", "m1 orders failed: status 410 Gone"},
	} {
		var e ear
		p := listen(t, &e)
		var kept http.ResponseWriter
		keep := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { kept = w })
		w := postWithID(t.Context(), Handler(p.Workflow("orders", profiler.Once()), nil, keep))
		kept.WriteHeader(status)
		_, _ = io.WriteString(kept, "late")
		if w.Code != status || w.Body.String() != "late" {
			t.Errorf("the caller gets %d %q, want %d", w.Code, w.Body, status)
		}
		equal(t, heard(t, p, &e), want...)
	}
}

func TestOnlyAStepThatFailsIsASignOfGivingUp(t *testing.T) {
	var e ear
	p := listen(t, &e)
	ship, check := p.Producer("ship", profiler.Fence()), p.Service("check")
	carrier := serve(t, writes(1024))
	send := func(ctx context.Context) {
		r, _ := http.NewRequestWithContext(ctx, http.MethodGet, carrier.URL, nil)
		if resp, err := Transport(ship, carrier.Client().Transport).RoundTrip(r); err == nil {
			_, _ = io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
		}
	}
	uses := func(result error) func(context.Context) error {
		return func(ctx context.Context) error {
			ctx.Done()
			return result
		}
	}
	for _, tt := range []struct {
		name    string
		want    int
		handler func(ctx context.Context, leave func())
	}{
		{"a fence completes", 200, func(ctx context.Context, _ func()) { _ = ship.Do(ctx, "", uses(nil)) }},
		{"a fence fails", 503, func(ctx context.Context, _ func()) { _ = ship.Do(ctx, "", uses(io.EOF)) }},
		{"a step fails for its own reason", 200, func(ctx context.Context, _ func()) {
			_ = check.Do(ctx, "", func(context.Context) error { return io.EOF })
		}},
		{"a step copes with a failure", 200, func(ctx context.Context, _ func()) {
			_ = check.Do(ctx, "", func(ctx context.Context) error {
				_ = ship.Do(ctx, "", uses(io.EOF))
				return nil
			})
		}},
		{"a use before a step", 503, func(ctx context.Context, _ func()) {
			ctx.Done()
			_ = ship.Do(ctx, "", uses(nil))
		}},
		{"a use beside a step", 503, func(ctx context.Context, _ func()) {
			_, span := check.Begin(ctx, "")
			ctx.Done()
			span.End(nil)
		}},
		{"a use after the end of its step", 503, func(ctx context.Context, _ func()) {
			ctx, span := check.Begin(ctx, "")
			span.End(nil)
			ctx.Done()
		}},
		{"a step without an error gives up", 503, withoutError(check, true)},
		{"a fence without an error gives up", 503, withoutError(ship, true)},
		{"a step without an error ignores its context", 200, withoutError(check, false)},
		{"a fence without an error ignores its context", 200, withoutError(ship, false)},
		{"a step without an error ends in time", 200, func(ctx context.Context, _ func()) {
			withoutError(check, true)(ctx, func() {})
			withoutError(ship, true)(ctx, func() {})
		}},
		{"a step without an error follows a producer", 200, func(ctx context.Context, leave func()) {
			send(ctx)
			withoutError(check, true)(ctx, leave)
		}},
		{"a producer follows a step without an error", 200, func(ctx context.Context, leave func()) {
			withoutError(check, true)(ctx, leave)
			_ = ship.Do(context.WithoutCancel(ctx), "", uses(nil))
		}},
		{"the producer has only the id of the request", 200, func(ctx context.Context, leave func()) {
			_ = ship.Do(context.Background(), "m1", uses(nil))
			withoutError(check, true)(ctx, leave)
		}},
		{"a producer with only that id fails", 503, func(ctx context.Context, leave func()) {
			_ = ship.Do(context.Background(), "m1", uses(io.EOF))
			withoutError(check, true)(ctx, leave)
		}},
		{"a step without an error follows a service", 503, func(ctx context.Context, leave func()) {
			_ = check.Do(ctx, "", uses(nil))
			withoutError(check, true)(ctx, leave)
		}},
		{"a step copes with one without an error", 200, func(ctx context.Context, leave func()) {
			_ = check.Do(ctx, "", func(ctx context.Context) error {
				withoutError(check, true)(ctx, leave)
				return nil
			})
		}},
		{"a request is answered", 200, func(ctx context.Context, _ func()) { send(ctx) }},
		{"a request is cancelled", 503, func(ctx context.Context, leave func()) {
			leave()
			send(ctx)
		}},
	} {
		ctx, leave := context.WithCancel(t.Context())
		silent := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			tt.handler(r.Context(), leave)
			leave()
		})
		if w := postWithID(ctx, Handler(p.Workflow("orders"), nil, silent)); w.Code != tt.want {
			t.Errorf("%s: the status is %d, want %d", tt.name, w.Code, tt.want)
		}
	}
}

func TestRequestIsInProgressWhileItsFencedStepOutlivesIt(t *testing.T) {
	p := listen(t, &ear{})
	charge := p.Producer("charge", profiler.Fence())
	var span profiler.Span
	orders := p.Workflow("orders", profiler.Once())
	h := Handler(orders, nil, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, span = charge.Begin(r.Context(), "")
		w.WriteHeader(http.StatusGatewayTimeout)
	}))
	post := func() string {
		w := postWithID(t.Context(), h)
		return fmt.Sprint(w.Code, w.Header()["Retry-After"])
	}
	equal(t, []string{post(), post()}, "504 []", "409 [1]")
	err := errors.New("timed out")
	span.End(&err)
	equal(t, []string{post()}, "504 []")
}

// withoutError returns a handler whose caller leaves during a step that cannot report an error.
func withoutError(step *profiler.Step, usesContext bool) func(context.Context, func()) {
	return func(ctx context.Context, leave func()) {
		ctx, span := step.Begin(ctx, "")
		defer span.End(nil)
		if leave(); usesContext {
			ctx.Done()
		}
	}
}
