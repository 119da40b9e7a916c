package franz

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// BenchmarkConsume has its cluster in memory, so that no commit hides what the adapter costs.
func BenchmarkConsume(b *testing.B) {
	broker := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	defer broker.Close()
	seeds := kgo.SeedBrokers(broker.ListenAddrs()...)
	producer, err := kgo.NewClient(seeds)
	if err != nil {
		b.Fatal(err)
	}
	defer producer.Close()
	records := make([]*kgo.Record, b.N)
	for i := range records {
		records[i] = &kgo.Record{Topic: "orders", Value: []byte("kettle")}
	}
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil {
		b.Fatal(err)
	}
	var shipped atomic.Int64
	handle := func(ctx context.Context, _ *kgo.Record) error {
		n, err := profiler.Effect(ctx, "ship", "", func(context.Context, string) (int64, error) {
			return shipped.Add(1), nil
		})
		if n == int64(b.N) {
			stop()
		}
		return err
	}
	p, _ := profilertest.New(b)
	b.ReportAllocs()
	b.ResetTimer()
	opts := []kgo.Opt{seeds, kgo.ConsumerGroup("shop"), kgo.ConsumeTopics("orders")}
	if err := Consume(ctx, p.Workflow("orders"), Options{}, handle, opts...); err != nil {
		b.Fatal(err)
	}
}
