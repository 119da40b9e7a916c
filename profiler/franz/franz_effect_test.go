package franz

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// A sender cannot tell a read from a write, so it needs no effect around it.
func TestNoEffectIsNeededAroundProduceOrTheHook(t *testing.T) {
	p, _ := profilertest.New(t)
	hook, err := NewHook(p.Producer("records"))
	if err != nil {
		t.Fatal(err)
	}

	// The client needs no broker, because the test produces a record without a topic. The client runs its hooks for
	// that record, and then rejects it.
	client, err := kgo.NewClient(kgo.WithHooks(hook))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	err = p.Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) error {
		_ = Produce(ctx, p.Producer("audit"), client, new(kgo.Record))
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
