package main

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler/franz"
)

func TestSettingsNameEveryMistake(t *testing.T) {
	env := map[string]string{"CARRIER_URL": "carrier:8080", "KAFKA_PARTITIONS": "0, 1-3"}
	_, err := readSettings(func(name string) string { return env[name] })
	for _, want := range []string{"KAFKA_BROKERS", "CARRIER_URL", `KAFKA_PARTITIONS contains "1-3"`} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s is missing in: %v", want, err)
		}
	}
}

// Each master reads until it gets the record "stop", which it leaves unfinished.
func TestNextMasterGoesOnAfterTheCommit(t *testing.T) {
	for name, partitions := range map[string][]int32{"in a group": nil, "with fixed partitions": {1}} {
		t.Run(name, func(t *testing.T) {
			broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "orders"))
			if err != nil {
				t.Fatal(err)
			}
			defer broker.Close()
			cfg := settings{brokers: broker.ListenAddrs(), topic: "orders", group: "shop", partitions: partitions}
			manual := kgo.RecordPartitioner(kgo.ManualPartitioner())
			producer, err := kgo.NewClient(kgo.SeedBrokers(cfg.brokers...), manual)
			if err != nil {
				t.Fatal(err)
			}
			defer producer.Close()
			produce := func(partition int32, value string) {
				r := &kgo.Record{Topic: "orders", Partition: partition, Value: []byte(value)}
				if err := producer.ProduceSync(t.Context(), r).FirstErr(); err != nil {
					t.Fatal(err)
				}
			}
			var got []string
			master := func() {
				ctx, stop := context.WithCancel(t.Context())
				defer stop()
				c, err := connect(ctx, cfg)
				if err != nil {
					t.Fatal(err)
				}
				defer c.client.Close()
				_ = c.consume(ctx, func(_ context.Context, r *kgo.Record) error {
					if got = append(got, franz.ID(r)); string(r.Value) == "stop" {
						stop()
						return ctx.Err()
					}
					produce(1, "stop")
					return nil
				})
			}
			if partitions != nil {
				produce(0, "of another cluster")
			}
			produce(1, "first")
			master()
			master()
			if want := []string{"orders/1/0", "orders/1/1", "orders/1/1"}; !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}
