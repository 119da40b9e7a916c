package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// consumer reads a topic, and keeps its position in the offsets of a group.
type consumer struct {
	settings
	client *kgo.Client
	start  kadm.OffsetResponses // the offsets of the group when this master began
}

// connect waits until Kafka can be reached, and begins to fetch where the last master has committed.
func connect(ctx context.Context, cfg settings) (*consumer, error) {
	c := &consumer{settings: cfg}
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(cfg.brokers...))
	if err != nil {
		return nil, fmt.Errorf("read KAFKA_BROKERS: %w", err)
	}
	defer admin.Close()
	if err := retry(ctx, "read the offsets", func() error { return c.readOffsets(ctx, admin) }); err != nil {
		return nil, err
	}
	options := []kgo.Opt{kgo.SeedBrokers(cfg.brokers...), kgo.FetchIsolationLevel(kgo.ReadCommitted())}
	if cfg.partitions == nil {
		// All machines use one InstanceID, so a new master replaces the old one in the group at once. Without it, the
		// group would wait 45 s for the dead member.
		options = append(options, kgo.ConsumerGroup(cfg.group), kgo.InstanceID("master"),
			kgo.ConsumeTopics(cfg.topic), kgo.DisableAutoCommit())
	} else {
		// A cluster with fixed partitions does not join the group, which would move partitions to another cluster.
		options = append(options, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{cfg.topic: c.startOffsets()}))
	}
	c.client, err = kgo.NewClient(options...)
	return c, err
}

// readOffsets checks that the topic and the partitions exist, and sets c.start.
func (c *consumer) readOffsets(ctx context.Context, admin *kadm.Client) error {
	topics, err := admin.ListTopics(ctx, c.topic)
	if err == nil {
		err = topics.Error()
	}
	if err != nil {
		return fmt.Errorf("find the topic %s: %w", c.topic, err)
	}
	for _, partition := range c.partitions {
		if _, ok := topics[c.topic].Partitions[partition]; !ok {
			return fmt.Errorf("the topic %s has no partition %d; check KAFKA_PARTITIONS", c.topic, partition)
		}
	}
	c.start, err = admin.FetchOffsets(ctx, c.group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	return c.start.Error()
}

// startOffsets returns where to begin in each of the fixed partitions.
func (c *consumer) startOffsets() map[int32]kgo.Offset {
	offsets := map[int32]kgo.Offset{}
	for _, partition := range c.partitions {
		offsets[partition] = kgo.NewOffset().AtStart()
		if o, ok := c.start.Lookup(c.topic, partition); ok && o.At >= 0 {
			offsets[partition] = kgo.NewOffset().At(o.At)
		}
	}
	return offsets
}

// consume passes each record to handle, in order, until ctx ends. It never commits past a record that has failed.
func (c *consumer) consume(ctx context.Context, handle func(context.Context, *kgo.Record) error) error {
	for {
		fetches := c.client.PollRecords(ctx, 100)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		fetches.EachError(func(topic string, partition int32, err error) {
			log.Printf("fetch from partition %d of %s: %v", partition, topic, err)
		})
		for r := range fetches.RecordsAll() {
			// A graceful stop lets the current record finish, so that a switchover repeats nothing.
			err := retry(ctx, "ship an order", func() error { return handle(context.WithoutCancel(ctx), r) })
			if err != nil {
				return err
			}
		}
		if err := c.commit(ctx, fetches.Records()); err != nil && ctx.Err() == nil {
			log.Print("commit the offsets: ", err) // Once skips these records if Kafka delivers them again
		}
	}
}

func (c *consumer) commit(ctx context.Context, records []*kgo.Record) error {
	if c.partitions == nil || len(records) == 0 {
		return c.client.CommitRecords(ctx, records...)
	}
	var offsets kadm.Offsets
	for _, r := range records {
		offsets.AddOffset(r.Topic, r.Partition, r.Offset+1, r.LeaderEpoch)
	}
	return kadm.NewClient(c.client).CommitAllOffsets(ctx, c.group, offsets)
}

// retry calls try until it succeeds or ctx ends.
func retry(ctx context.Context, what string, try func() error) error {
	for ctx.Err() == nil {
		err := try()
		if err == nil {
			return nil
		}
		log.Printf("%s: %v", what, err)
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
	return ctx.Err()
}
