package profiler_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func ExampleLease() {
	send := inMemory().Producer("send", profiler.Fence())
	_ = send.Do(context.Background(), "4711", func(ctx context.Context) error {
		until, ok := profiler.Lease(ctx) // A network call can use this as its deadline.
		_, hasDeadline := ctx.Deadline()
		fmt.Println(ok, until.After(time.Now()), hasDeadline)
		return nil
	})
	// Output: true true false
}

// A process that was frozen gets to its next check before any timer has fired.
func TestExpiredLeaseIsADeadline(t *testing.T) {
	showRule(t, "of a fenced step", func(r *rig) {
		ctx, _, _ := r.p.Producer("send", profiler.Fence()).Begin(r.Context(), "m-1")
		r.store.isStalled = true
		if end, ok := ctx.Deadline(); !ok || end.IsZero() || end.After(time.Now()) {
			r.Errorf("Deadline = %v, %t, want a time that has come", end, ok)
		}
	})
}
