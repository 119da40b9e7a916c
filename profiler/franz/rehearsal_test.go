package franz

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

func TestEachRunOfARehearsalGetsItsOwnRecord(t *testing.T) {
	k := newTopic(t)
	k.produce(0, "kettle")
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()

	var got []string
	handle := func(ctx context.Context, r *kgo.Record) error {
		got = append(got, string(r.Value))
		clear(r.Value)
		_, err := profiler.Effect(ctx, "charge", "", func(context.Context, string) (any, error) {
			got = append(got, "charge")
			stop()
			return nil, nil
		})
		return err
	}

	opts := inGroup(kgo.SeedBrokers(k.broker.ListenAddrs()...))
	if err := Consume(ctx, profilertest.Rehearse(t).Workflow("orders"), Options{}, handle, opts...); err != nil {
		t.Fatal(err)
	}
	same(t, got, "kettle", "charge", "kettle")
	if offset := k.committed(0); offset != 1 {
		t.Errorf("the committed offset is %d, want 1", offset)
	}
}
