package franz

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// The client checks only the context of a batch's first record, so the refused record follows another one.
func TestHookKeepsARefusedRecordFromTheBroker(t *testing.T) {
	p, takeover := profilertest.New(t)
	hook, err := NewHook(p.Producer("publish"))
	if err != nil {
		t.Fatal(err)
	}
	cl := client(t, cluster(t), kgo.WithHooks(hook), kgo.ManualFlushing())

	ctx, span := p.Workflow("orders").Begin(t.Context(), "o-17")
	defer span.End(nil)
	takeover()

	var outside, inside kgo.FirstErrPromise
	refused := &kgo.Record{Topic: "out"}
	cl.Produce(t.Context(), &kgo.Record{Topic: "out"}, outside.Promise())
	cl.Produce(ctx, refused, inside.Promise())
	if err := cl.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}

	if err := outside.Err(); err != nil {
		t.Errorf("error of the record outside the workflow = %v, want nil", err)
	}
	if inside.Err() == nil || refused.Topic != "out" {
		t.Errorf("refused record: error = %v, topic = %q; want an error and out", inside.Err(), refused.Topic)
	}
}
