package franz

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// This file reads and stores the position of Consume in the offsets of its group.

const (
	commitInterval = time.Second
	commitTimeout  = 3 * time.Second // a stop or a rebalance does not wait longer for a broker
)

// begin returns an error until a broker answers, and one of the topics exists. The client itself would wait in silence.
// Then it starts to fetch the fixed partitions, where the last master has committed.
func (c *consumer) begin(ctx context.Context) error {
	admin := kadm.NewClient(c.client)
	if c.client.OptValue(kgo.ConsumeRegex) == true {
		return c.client.Ping(ctx)
	}
	names, _ := c.client.OptValue(kgo.ConsumeTopics).([]string)
	names = slices.AppendSeq(names, maps.Keys(c.fixed))
	topics, err := admin.ListTopics(ctx, names...)
	if err != nil {
		return fmt.Errorf("find the topics %q: %w", names, err)
	}
	var missing []error
	for _, name := range names {
		if err := topics[name].Err; err != nil {
			missing = append(missing, fmt.Errorf("find the topic %s: %w", name, err))
		}
	}
	if len(missing) == len(names) {
		return errors.Join(missing...)
	}
	for _, err := range missing {
		c.log.Warn("franz: only the other topics are consumed", "error", err)
	}
	if c.fixed == nil {
		return nil
	}
	committed, err := admin.FetchOffsets(ctx, c.group)
	if err == nil {
		err = committed.Error()
	}
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return fmt.Errorf("read the offsets of the group %s: %w", c.group, err)
	}
	start := map[string]map[int32]kgo.Offset{}
	for topic, partitions := range c.fixed {
		start[topic] = maps.Clone(partitions)
		for number := range partitions {
			if _, ok := topics[topic].Partitions[number]; !ok {
				c.log.Warn("franz: the topic has no such partition", "topic", topic, "partition", number)
			}
			if o, ok := committed.Lookup(topic, number); ok && o.At >= 0 {
				start[topic][number] = kgo.NewOffset().At(o.At)
			}
		}
	}
	c.client.AddConsumePartitions(start)
	return nil
}

func (c *consumer) commitRegularly(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(commitInterval):
			c.commit(ctx)
		}
	}
}

// commit stores the offsets of the records that have ended. An error is only logged, because Deliver skips these
// records if Kafka delivers them again.
func (c *consumer) commit(ctx context.Context) {
	c.committing.Lock()
	defer c.committing.Unlock()
	ended := map[*partition]*kgo.Record{}
	c.mu.Lock()
	for _, p := range c.partitions {
		if p.uncommitted != nil {
			ended[p] = p.uncommitted
		}
	}
	c.mu.Unlock()
	if len(ended) == 0 {
		return
	}
	if err := c.commitRecords(ctx, slices.Collect(maps.Values(ended))); err != nil {
		if ctx.Err() == nil {
			c.log.Warn("franz: the offsets could not be committed", "group", c.group, "error", err)
		}
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for p, r := range ended {
		if p.uncommitted == r {
			p.uncommitted = nil
		}
	}
}

func (c *consumer) commitRecords(ctx context.Context, records []*kgo.Record) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	if c.fixed == nil {
		return c.client.CommitRecords(ctx, records...)
	}
	var offsets kadm.Offsets
	for _, r := range records {
		offsets.AddOffset(r.Topic, r.Partition, r.Offset+1, r.LeaderEpoch)
	}
	return kadm.NewClient(c.client).CommitAllOffsets(ctx, c.group, offsets)
}
