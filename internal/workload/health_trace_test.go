package workload

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/healthtrace"
)

// The verdict changes only once here, but the status needs the result of the latest check.
func TestEachResultOfAHealthCheckIsTraced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []string
		check := func(context.Context) error { return fmt.Errorf("failure %d", len(got)+1) }
		h := newHealth(HealthConfig{Interval: time.Second, Timeout: time.Second, Failures: 1}, check)

		ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
		defer cancel()
		_ = h.Run(healthtrace.With(ctx, func(_ time.Time, result error) { got = append(got, result.Error()) }))

		if want := []string{"failure 1", "failure 2", "failure 3"}; !slices.Equal(got, want) {
			t.Errorf("the results are %q, want %q", got, want)
		}
	})
}
