package frameworks

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// The refund fails at its first try, and each framework then rejects the request in its own way.
func TestRejectionIsFinalOnlyAfterItsUndo(t *testing.T) {
	for name, router := range routers {
		p, _ := profilertest.New(t)
		once := httphook.Middleware(p.Workflow("orders"), httphook.Options{
			Caller: func(*http.Request) string { return "north" },
			Error:  func(w http.ResponseWriter, _ *http.Request, _ int, _ string) { fmt.Fprint(w, "{}") },
		})
		tries := 0
		refund := func(context.Context, string) error {
			if tries++; tries == 1 {
				return errClosed
			}
			return nil
		}
		refunding := func(next http.Handler) http.Handler {
			return once(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_ = profiler.Undo(r.Context(), "refund", "", refund)
				next.ServeHTTP(w, r)
			}))
		}
		h := router(refunding, func() {})
		if name == "Gin" { // the guide says to wrap its engine
			h = refunding(router(none, func() {}))
		}
		post := serve(t, h)
		first, second, third := post("abort"), post("abort"), post("abort")
		got := fmt.Sprintln(first.status, first.body, second.status, third.status, third.replayed, tries)
		if want := "503 {}<nil> 403 403 true 2\n"; got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestRequestWithoutAKeyGetsTheFrameworksOwnAnswer(t *testing.T) {
	p, _ := profilertest.New(t)
	optional := httphook.Middleware(p.Workflow("orders"), httphook.Options{
		Caller:      func(*http.Request) string { return "north" },
		Key:         func(*http.Request) string { return "" },
		KeyOptional: true,
	})
	for name, router := range routers {
		with, without := serve(t, router(optional, func() {})), serve(t, router(none, func() {}))
		for scenario := range scenarios {
			if got, want := with(scenario), without(scenario); got != want {
				t.Errorf("%s, %s: got %v, want %v", name, scenario, got, want)
			}
		}
	}
}
