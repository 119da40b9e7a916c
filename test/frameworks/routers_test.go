package frameworks

import (
	"io"
	"net/http"

	"github.com/go-chi/chi/v5"
	chimiddleware "github.com/go-chi/chi/v5/middleware"
	"github.com/labstack/echo/v4"
	echomiddleware "github.com/labstack/echo/v4/middleware"
)

// plainHandlers returns the handlers of all scenarios but the timeout.
func plainHandlers() map[string]http.HandlerFunc {
	success := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", "/orders/1")
		w.WriteHeader(http.StatusCreated)
		_, _ = io.WriteString(w, `{"order":1}`)
	}
	return map[string]http.HandlerFunc{
		"success": success,
		"empty":   func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) },
		"silence": func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Location", "/orders/1") },
		"error": func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, errClosed.Error(), http.StatusServiceUnavailable)
		},
		"abort": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) },
		"panic": func(http.ResponseWriter, *http.Request) { panic(errClosed) },
		"late-panic": func(w http.ResponseWriter, r *http.Request) {
			success(w, r)
			panic(errClosed)
		},
	}
}

func counting(handled func()) hook {
	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			handled()
			next.ServeHTTP(w, r)
		})
	}
}

func plainRouter(inside hook, handled func()) http.Handler {
	mux := http.NewServeMux()
	handle := func(scenario string, h http.Handler) { mux.Handle("POST /"+scenario, inside(counting(handled)(h))) }
	for scenario, h := range plainHandlers() {
		handle(scenario, h)
	}
	handle("timeout", http.TimeoutHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = expire(r.Context())
		for _, err := w.Write(nil); err == nil; { // if it returned at once, TimeoutHandler might take that for success
			_, err = w.Write(nil)
		}
	}), timeout, "too slow"))
	return mux
}

// quiet is a log entry that keeps chi's recovery from printing the stack.
type quiet struct{ chimiddleware.LogEntry }

func (quiet) Panic(any, []byte) {}

func chiRouter(inside hook, handled func()) http.Handler {
	router := chi.NewRouter()
	router.Use(func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			next.ServeHTTP(w, chimiddleware.WithLogEntry(r, quiet{}))
		})
	}, chimiddleware.Recoverer, inside, counting(handled))
	for scenario, h := range plainHandlers() {
		router.Post("/"+scenario, h)
	}
	slow := func(_ http.ResponseWriter, r *http.Request) { _ = expire(r.Context()) }
	router.With(chimiddleware.Timeout(timeout)).Post("/timeout", slow)
	return router
}

func echoRouter(inside hook, handled func()) http.Handler {
	e := echo.New()
	e.Logger.SetOutput(io.Discard)
	e.Use(echomiddleware.Recover(), echo.WrapMiddleware(inside), echo.WrapMiddleware(counting(handled)))
	success := func(c echo.Context) error {
		c.Response().Header().Set("Location", "/orders/1")
		return c.JSON(http.StatusCreated, map[string]int{"order": 1})
	}
	e.POST("/success", success)
	e.POST("/empty", func(c echo.Context) error { return c.NoContent(http.StatusNoContent) })
	e.POST("/silence", func(echo.Context) error { return nil })
	e.POST("/error", func(echo.Context) error {
		return echo.NewHTTPError(http.StatusServiceUnavailable, errClosed.Error())
	})
	e.POST("/abort", success, func(echo.HandlerFunc) echo.HandlerFunc {
		return func(echo.Context) error { return echo.ErrForbidden }
	})
	e.POST("/panic", func(echo.Context) error { panic(errClosed) })
	e.POST("/late-panic", func(c echo.Context) error {
		_ = success(c)
		panic(errClosed)
	})
	slow := func(c echo.Context) error { return expire(c.Request().Context()) }
	e.POST("/timeout", slow, echomiddleware.ContextTimeout(timeout))
	return e
}
