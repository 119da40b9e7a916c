package mirror

import (
	"context"
	"fmt"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// What was begun can be published when there is no memory for new messages.
func TestMessagesGoOnWhenTheMemoryIsFull(t *testing.T) {
	t.Parallel()
	small := func(cfg *cache.Config) { synchronous(cfg); cfg.MaxBytes = 16 << 20 }
	a, b := start(t, "a", small), start(t, "b", small)
	a.promote(t, 1)
	b.follow(t, a, 1)
	orders, send := a.profiler.Workflow("orders", profiler.Again()), a.profiler.Producer("send", profiler.Fence())
	var begun []context.Context

	for a.Stats().Full == 0 {
		in, _, _ := orders.BeginPayload(t.Context(), fmt.Sprint("o-", len(begun)), make([]byte, 50<<10))
		begun = append(begun, in)
		a.settled(t)
	}

	for n := 0; a.Stats().Full == 1; n++ { // small ones fill what is left
		_, _, _ = orders.Begin(t.Context(), fmt.Sprint("small-", n))
		a.settled(t)
	}

	for n, in := range begun[:len(begun)-1] {
		if err := send.Do(in, "", func(context.Context) error { return nil }); err != nil {
			t.Fatalf("message %d of %d: %v", n, len(begun)-1, err)
		}
	}
}
