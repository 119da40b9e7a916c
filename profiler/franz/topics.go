package franz

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file requests the state of topics from the brokers. Package kadm would answer from the client's cache, which
// hides both a lost broker and a topic that was created anew.

// topicState is what a call of Consume has seen of a topic.
type topicState struct {
	// cluster, id and partitions are from the latest answer in which the topic existed. The id is zero before
	// Kafka 2.8.
	cluster    string
	id         [16]byte
	partitions int32
	// err is the error of the latest answer.
	err error

	// initialPartitions is how many partitions the topic had when the call of Consume began, if hasInitialCount is
	// true.
	initialPartitions int32
	hasInitialCount   bool
	// recreated says that the topic was created anew during the call.
	recreated bool
	// wasRead says that this call of Consume has been assigned a partition of the topic, and that the topic has not
	// been missing since.
	wasRead bool
}

func (t topicState) isMissing() bool { return errors.Is(t.err, kerr.UnknownTopicOrPartition) }

func (t topicState) isDenied() bool { return errors.Is(t.err, kerr.TopicAuthorizationFailed) }

func (t topicState) has(partition int32) bool { return !t.isMissing() && partition < t.partitions }

// areDifferentTopics reports whether two ids are known to belong to different topics.
func areDifferentTopics(a, b [16]byte) bool { return a != b && a != [16]byte{} && b != [16]byte{} }

func createdAnew(topic string) error { return fmt.Errorf("the topic %s was created anew", topic) }

// catalog stores the state of each topic.
type catalog struct {
	// mu guards byName.
	mu     sync.Mutex
	byName map[string]topicState
}

func (c *catalog) get(name string) topicState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byName[name]
}

func (c *catalog) noteRead(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t, ok := c.byName[name]; ok {
		t.wasRead = true
		c.byName[name] = t
	}
}

// withRead returns the given names and those of the topics that were read, sorted and without duplicates.
func (c *catalog) withRead(names []string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()

	names = slices.Clone(names)
	for name, t := range c.byName {
		if t.wasRead {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// update stores a broker's response about a topic, and returns the topic's former and new state.
func (c *catalog) update(cluster string, answer kmsg.MetadataResponseTopic) (before, now topicState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byName == nil {
		c.byName = map[string]topicState{}
	}

	before = c.byName[orEmpty(answer.Topic)]
	now = before
	now.err = kerr.ErrorForCode(answer.ErrorCode)
	if now.err == nil {
		now.cluster = cluster
		now.id = answer.TopicID
		now.partitions = int32(len(answer.Partitions))
		now.recreated = now.recreated || areDifferentTopics(before.id, now.id)
	}

	if !now.hasInitialCount && (now.err == nil || now.isMissing()) {
		now.initialPartitions = now.partitions
		now.hasInitialCount = true
	}
	now.wasRead = now.wasRead && !now.isMissing()
	c.byName[orEmpty(answer.Topic)] = now
	return before, now
}

func orEmpty(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

// lookUpTopics requests the state of the named topics from a broker, and stores it in r.topics. If a topic was created
// anew, it restarts the reader, because a client never adopts the new id of a topic.
func (r *reader) lookUpTopics(ctx context.Context, names []string) (err error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{} // A nil list would request all topics.
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}

	response, err := request.RequestWith(ctx, r.client)
	if err != nil {
		return fmt.Errorf("find the topics %v: %w", names[:min(len(names), 5)], err)
	}

	for _, answer := range response.Topics {
		before, now := r.topics.update(orEmpty(response.ClusterID), answer)
		hasGrown := before.hasInitialCount && now.partitions > before.partitions
		isPermittedAgain := before.isDenied() && now.err == nil

		switch {
		case areDifferentTopics(before.id, now.id):
			err = createdAnew(orEmpty(answer.Topic))
			r.restart(err)
		case hasGrown, isPermittedAgain:
			r.client.ForceMetadataRefresh() // By default the client would take five minutes.
		}
	}
	return err
}

// Kafka and kgo.Offset use these numbers for the two ends of a partition.
const (
	logEnd   = -1
	logStart = -2
)

// listOffsets returns an offset for each partition in at, whose values are timestamps, logStart or logEnd. The offset
// is unknown if no record is as late as the timestamp. After an error, the result still contains the partitions whose
// leaders have answered.
func (r *reader) listOffsets(ctx context.Context, at map[partitionName]int64) (map[partitionName]int64, error) {
	return r.listOffsetsWith(ctx, r.isolation(), at)
}

// isolation returns the isolation level of the client's fetches.
func (r *reader) isolation() int8 {
	level, _ := r.client.OptValue(kgo.FetchIsolationLevel).(int8)
	return level
}

// readUncommitted is the isolation level at which the end of a partition includes the open transactions.
const readUncommitted int8 = 0

// listOffsetsWith is listOffsets with the given isolation level in place of the client's.
func (r *reader) listOffsetsWith(
	ctx context.Context, isolation int8, at map[partitionName]int64,
) (_ map[partitionName]int64, err error) {
	found := map[partitionName]int64{}
	if len(at) == 0 {
		return found, nil
	}

	byTopic := map[string][]kmsg.ListOffsetsRequestTopicPartition{}
	for name, timestamp := range at {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition = name.number
		p.Timestamp = timestamp
		byTopic[name.topic] = append(byTopic[name.topic], p)
	}

	request := kmsg.NewPtrListOffsetsRequest()
	request.IsolationLevel = isolation
	for topic, partitions := range byTopic {
		request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: partitions})
	}

	for _, shard := range r.client.RequestSharded(ctx, request) {
		response, ok := shard.Resp.(*kmsg.ListOffsetsResponse)
		if shard.Err != nil || !ok {
			err = fmt.Errorf("reach the leader of a partition (broker %d): %w", shard.Meta.NodeID, shard.Err)
			continue
		}

		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				if name := (partitionName{t.Topic, p.Partition}); p.ErrorCode == 0 {
					found[name] = p.Offset
				} else {
					err = fmt.Errorf("list the offsets of %s: %w", name, kerr.ErrorForCode(p.ErrorCode))
				}
			}
		}
	}
	return found, err
}
