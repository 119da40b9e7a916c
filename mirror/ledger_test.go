package mirror

import (
	"context"
	"errors"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestOnlyAFencedProducerNeedsASlaveWithoutAQuorum(t *testing.T) {
	a := start(t, "a", func(cfg *cache.Config) {
		cfg.Dir = t.TempDir()
		cfg.WhenAlone = cache.AloneAllow
	})
	a.promote(t, 1)

	send := func(id string, options ...profiler.StepOption) error {
		return a.profiler.Workflow("orders", profiler.Again()).Do(t.Context(), id, func(ctx context.Context) error {
			return a.profiler.Producer("send", options...).Do(ctx, "", succeed)
		})
	}
	must(t, send("plain"))
	must(t, send("alone", profiler.Fence(), profiler.Alone()))

	if err := send("fenced", profiler.Fence()); !errors.Is(err, cache.ErrNoReplica) {
		t.Errorf("a fenced producer without a slave returns %v, want ErrNoReplica", err)
	}
	if m, _ := a.Get("fenced"); m.State != Failed || m.Doubt("") {
		t.Errorf("the message of the refused producer is %+v, want a failed one without a doubt", m)
	}

	start(t, "b", nil).follow(t, a, 1)
	must(t, send("fenced", profiler.Fence()))
}
