//go:build linux

package hooks

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/franz"
)

const (
	partitions = 16
	records    = 4000
)

// consume fills a new topic of a broker in this process, and measures from the first record to the last.
func consume(p *profiler.Profiler, l load) (r result, _ error) {
	topic := "orders-" + rand.Text()
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(partitions, topic))
	if err != nil {
		return r, err
	}
	defer broker.Close()
	brokers := kgo.SeedBrokers(broker.ListenAddrs()...)
	if err := produce(brokers, topic); err != nil {
		return r, err
	}

	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	var mu sync.Mutex // guards shipped, began and r
	var began time.Time
	shipped := map[string]int{}
	ship := func(record *kgo.Record) {
		mu.Lock()
		defer mu.Unlock()
		if shipped[franz.ID(record)]++; r.Messages == 0 {
			began = time.Now()
		}
		if r.Messages++; r.Messages == records {
			r.Rate = (records - 1) / time.Since(began).Seconds()
			stop()
		}
	}
	run := consumeSerially
	if l.Use == useConsume {
		run = consumeByPartition
	}
	err = run(ctx, p, ship, brokers, kgo.ConsumerGroup("shop"), kgo.ConsumeTopics(topic))
	if r.Messages != records || len(shipped) != records {
		return r, errors.Join(err, fmt.Errorf("%d records were shipped, in %d calls", len(shipped), r.Messages))
	}
	return r, nil
}

func produce(brokers kgo.Opt, topic string) error {
	client, err := kgo.NewClient(brokers, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	all := make([]*kgo.Record, records)
	for i := range all {
		all[i] = &kgo.Record{Topic: topic, Partition: int32(i % partitions), Value: []byte("kettle")}
	}
	return client.ProduceSync(context.Background(), all...).FirstErr()
}

func consumeByPartition(ctx context.Context, p *profiler.Profiler, ship func(*kgo.Record), opts ...kgo.Opt) error {
	return franz.Consume(ctx, p.Workflow("orders"), franz.Options{}, func(ctx context.Context, r *kgo.Record) error {
		_, err := profiler.Effect(ctx, "ship", "", func(context.Context, string) (any, error) {
			ship(r)
			return nil, nil
		})
		return err
	}, opts...)
}

// consumeSerially handles one record at a time.
func consumeSerially(ctx context.Context, p *profiler.Profiler, ship func(*kgo.Record), opts ...kgo.Opt) error {
	client, err := kgo.NewClient(append(opts, kgo.DisableAutoCommit())...)
	if err != nil {
		return err
	}
	defer client.Close()
	step := p.Producer("ship")
	orders := p.Workflow("orders", profiler.Once())
	handle := func(ctx context.Context, r *kgo.Record) error {
		return orders.Do(ctx, franz.ID(r), func(ctx context.Context) error {
			return step.Do(ctx, "", func(context.Context) error {
				ship(r)
				return nil
			})
		})
	}
	for err == nil && ctx.Err() == nil {
		fetches := client.PollRecords(ctx, 100)
		for r := range fetches.RecordsAll() {
			err = errors.Join(err, handle(context.WithoutCancel(ctx), r))
		}
		err = errors.Join(err, client.CommitRecords(ctx, fetches.Records()...))
	}
	return err
}
