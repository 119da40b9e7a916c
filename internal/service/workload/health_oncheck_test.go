package workload

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// The verdict changes only once here, but the status needs the result of the latest check.
func TestEachResultOfAHealthCheckIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []string
		check := func(context.Context) error { return fmt.Errorf("failure %d", len(got)+1) }
		record := func(_ time.Time, result error) { got = append(got, result.Error()) }
		h := newHealth(HealthConfig{Interval: time.Second, Timeout: time.Second, Failures: 1, OnCheck: record}, check)

		ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
		defer cancel()
		_ = h.Run(ctx)

		if want := []string{"failure 1", "failure 2", "failure 3"}; !slices.Equal(got, want) {
			t.Errorf("the results are %q, want %q", got, want)
		}
	})
}
