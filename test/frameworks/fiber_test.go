//go:build fiber

package frameworks

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/gofiber/fiber/v2"
	"github.com/gofiber/fiber/v2/middleware/adaptor"

	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

func TestFiberProtectsAHandlerOrIsRefused(t *testing.T) {
	other := func(next http.Handler) http.Handler { return http.MaxBytesHandler(next, 100) }
	for name, c := range map[string]struct {
		mount                func(app *fiber.App, once hook, h http.Handler)
		wantCalls, wantLines int
	}{
		"HTTPMiddleware": {wantLines: 1, mount: func(app *fiber.App, once hook, h http.Handler) {
			app.Use(adaptor.HTTPMiddleware(once), adaptor.HTTPHandler(h))
		}},
		"a chain": {wantLines: 1, mount: func(app *fiber.App, once hook, h http.Handler) {
			chain := func(next http.Handler) http.Handler { return other(once(other(next))) }
			app.Use(adaptor.HTTPMiddleware(chain), adaptor.HTTPHandler(h))
		}},
		"HTTPHandler": {wantCalls: 1, mount: func(app *fiber.App, once hook, h http.Handler) {
			app.Use(adaptor.HTTPHandler(once(h)))
		}},
		"HTTPHandler after other middleware": {wantCalls: 1, mount: func(app *fiber.App, once hook, h http.Handler) {
			app.Use(adaptor.HTTPMiddleware(other), func(c *fiber.Ctx) error { return adaptor.HTTPHandler(once(h))(c) })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			var logged strings.Builder
			defer log.SetOutput(log.Writer())
			log.SetOutput(&logged)

			p, _ := profilertest.New(t)
			caller := func(*http.Request) string { return "ann" }
			once := httphook.Middleware(p.Workflow("orders"), httphook.Options{Caller: caller})

			calls := 0
			app := fiber.New()
			c.mount(app, once, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				calls++
				w.WriteHeader(http.StatusCreated)
			}))

			for range 3 {
				r := httptest.NewRequest(http.MethodPost, "/", nil)
				r.Header.Set("Idempotency-Key", "o-17")
				response, err := app.Test(r, -1)
				if err != nil {
					t.Fatal(err)
				}

				body, _ := io.ReadAll(response.Body)
				if strings.Contains(string(body), "adaptor.HTTPHandler") != (c.wantLines > 0) {
					t.Errorf("the response is %d %q", response.StatusCode, body)
				}
				if strings.Count(logged.String(), "adaptor.HTTPHandler") != c.wantLines {
					t.Errorf("the log is %q, want %d lines about Fiber", &logged, c.wantLines)
				}
			}
			if calls != c.wantCalls {
				t.Errorf("calls = %d, want %d", calls, c.wantCalls)
			}
		})
	}
}
