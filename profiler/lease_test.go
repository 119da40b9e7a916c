package profiler_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func ExampleWithLease() {
	step, cancel := context.WithCancel(context.Background())
	defer cancel()
	until := time.Now().Add(time.Millisecond) // a Fencer moves this on while its instance is master
	ctx := profiler.WithLease(step, func() time.Time { return until }, errors.New("not master"))
	<-ctx.Done()
	fmt.Println(context.Cause(ctx))
	// Output: not master
}

func ExampleLease() {
	step, cancel := context.WithCancel(context.Background())
	defer cancel()
	ctx := profiler.WithLease(step, func() time.Time { return time.Now().Add(time.Hour) }, nil)
	until, ok := profiler.Lease(ctx)
	_, hasDeadline := ctx.Deadline()
	fmt.Println(time.Until(until).Round(time.Hour), ok, hasDeadline)
	// Output: 1h0m0s true false
}

// A process that was frozen gets to its next check before any timer has fired.
func TestExpiredLeaseIsADeadline(t *testing.T) {
	until := time.Now().Add(time.Hour)
	ctx := profiler.WithLease(t.Context(), func() time.Time { return until }, nil)
	until = time.Time{}
	if end, ok := ctx.Deadline(); !ok || end.IsZero() || end.After(time.Now()) {
		t.Errorf("the deadline is %v, %v", end, ok)
	}
}
