package main

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/franz"
	"github.com/interlok-ha/interlok-ha/test/bench/table/internal/turn"
)

// kafka returns the work whose operation is a record with one effect. A broker in this process has a partition for each
// caller. The time runs from the first record to the last, so it leaves out the joining of the group.
func (l *library) kafka(step *profiler.Step) turn.Work {
	const records = 900

	return func(load turn.Load) (func() (turn.Result, error), error) {
		topic := load.Prefix
		broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(int32(load.Callers), topic))
		if err != nil {
			return nil, err
		}
		brokers := kgo.SeedBrokers(broker.ListenAddrs()...)

		play := func() (turn.Result, error) {
			defer broker.Close()
			ctx, stop := context.WithCancel(l.ctx)
			defer stop()

			var begun, ended atomic.Int64
			var began time.Time
			r := turn.Result{Operations: records}
			handle := func(ctx context.Context, _ *kgo.Record) error {
				if begun.Add(1) == 1 {
					began = time.Now()
				}
				err := shipOnce(ctx)
				if ended.Add(1) == records {
					r.Took = time.Since(began)
					stop()
				}
				return err
			}

			err := franz.Consume(ctx, step, franz.Options{}, handle, brokers, kgo.ConsumerGroup("shop"),
				kgo.ConsumeTopics(topic))
			return r, turn.Want("records", ended.Load(), records, err)
		}
		return play, publish(l.ctx, brokers, topic, records, load.Size)
	}
}

func publish(ctx context.Context, brokers kgo.Opt, topic string, count, size int) error {
	client, err := kgo.NewClient(brokers, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()

	value := []byte(turn.Text(size))
	records := make([]*kgo.Record, count)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Value: value}
	}
	return client.ProduceSync(ctx, records...).FirstErr()
}
