package franz_test

import (
	"context"
	"log"
	"os/signal"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/franz"
)

// Each order is shipped in an effect, which no master repeats once it is committed.
func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	p, err := profiler.Connect(ctx)
	if err != nil {
		log.Print(err)
		return
	}
	handle := func(ctx context.Context, r *kgo.Record) error {
		_, err := profiler.Effect(ctx, "ship", "", func(_ context.Context, key string) (any, error) {
			log.Printf("shipping %s with the key %s", r.Value, key)
			return nil, nil
		})
		return err
	}
	err = franz.Consume(ctx, p.Workflow("orders"), franz.Options{}, handle,
		kgo.SeedBrokers("kafka:9092"), kgo.ConsumerGroup("shop"), kgo.ConsumeTopics("orders"))
	if err != nil {
		log.Print(err)
	}
}
