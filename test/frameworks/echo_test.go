package frameworks

import (
	"context"
	"net/http"
	"slices"
	"testing"

	"github.com/labstack/echo/v4"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// The handler refuses the order at its first call, and would ship it at the second.
func TestRefusalThatEchoWritesLateIsFinalAfterAnEffect(t *testing.T) {
	for _, tt := range []struct {
		name             string
		refund, takeover bool
		want             []int // the first is also the status of the handler, unless there is a takeover
	}{
		{"refunded", true, false, []int{410, 410}},
		{"without an effect", false, false, []int{410, 201}},
		{"to be repeated", true, false, []int{429, 201}},
		{"not committed", true, true, []int{503}},
	} {
		p, takeover := profilertest.New(t)
		beforeTheError := func(next echo.HandlerFunc) echo.HandlerFunc {
			return func(c echo.Context) error {
				if tt.takeover {
					defer takeover()
				}
				return next(c)
			}
		}
		e, calls := echo.New(), 0
		e.Use(beforeTheError, echo.WrapMiddleware(middlewareOf(p)))
		e.POST("/orders", func(c echo.Context) error {
			if calls++; calls > 1 {
				return c.NoContent(http.StatusCreated)
			}
			if tt.refund {
				refund := func(context.Context, string) (int, error) { return 1, nil }
				_, _ = profiler.Effect(c.Request().Context(), "refund", "", refund)
			}
			if tt.takeover {
				return echo.ErrGone
			}
			return echo.NewHTTPError(tt.want[0])
		})
		post, got := serve(t, e), []int{}
		for range tt.want {
			got = append(got, post("orders").status)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
