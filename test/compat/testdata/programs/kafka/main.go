// This is the Kafka consumer from docs/brokers.md. It contains a broker, to which each request adds a record.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/franz"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/shop"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

func main() {
	ctx := context.Background()
	p := world.Must(profiler.Connect(ctx))
	handle := func(ctx context.Context, r *kgo.Record) error {
		_, err := shop.Fulfil(ctx, r.Value)
		return err
	}
	orders := p.Workflow("orders", profiler.Graceful(), profiler.Remember(72*time.Hour))
	log.Fatal(franz.Consume(ctx, orders, franz.Options{}, handle,
		startBroker(), kgo.ConsumerGroup("shop"), kgo.ConsumeTopics("orders")))
}

func startBroker() kgo.Opt {
	broker := world.Must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders")))
	seeds := kgo.SeedBrokers(broker.ListenAddrs()...)
	producer := world.Must(kgo.NewClient(seeds))
	stamp := time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC) // it is part of the keys, and must not expire
	go world.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		record := &kgo.Record{Topic: "orders", Value: world.Must(io.ReadAll(r.Body)), Timestamp: stamp}
		fmt.Fprint(w, world.Must(producer.ProduceSync(r.Context(), record).First()).Offset)
	}))
	return seeds
}
