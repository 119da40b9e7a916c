package franz

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
)

// Kafka ends each transaction with a marker, which takes an offset but is not returned to the consumer. Neither are the
// records of an aborted transaction. If the committed offset of an idle partition stayed before them, it would be out
// of range once they have expired. So this file moves the position past them.
//
// The reader's client cannot return markers without showing them to the program's hooks. So a second client, which has
// no hooks, fetches the tail of the partition.

const (
	// tailBytes limits one fetch for each partition, and allTailsBytes for all of them. A broker returns its first
	// batch even if that is larger.
	tailBytes     = 1 << 20
	allTailsBytes = 8 << 20
	// lastTailTimeout is how long a stop or a rebalance waits for the fetch that moves its last commit past the markers
	// which end transactions. It can be short, because the next consumer of the partition fetches those markers too.
	lastTailTimeout = time.Second
)

// tail is the part of a partition from the offset that would be committed now to the end of the log.
type tail struct {
	name    partitionName
	topicID [16]byte
	start   kgo.EpochOffset
}

// hasTail reports whether the partition is idle although its log has further offsets, which may be the markers that end
// transactions. Idle means that every fetched record has been processed. The caller holds reader.mu.
func (p *partition) hasTail() bool {
	isIdle := p.fetched != unknown && p.fetched == p.position.Offset
	return isIdle && p.fetched < p.knownEnd
}

func (r *reader) passMarkersRegularly(ctx context.Context) {
	for adapter.Sleep(ctx, commitInterval) {
		r.passMarkers(ctx, adapter.CheckTimeout)
	}
}

// passMarkers moves the position of each idle partition past transaction markers and aborted records, to its next
// record or to its end.
func (r *reader) passMarkers(ctx context.Context, timeout time.Duration) {
	if r.client.OptValue(kgo.KeepControlRecords) == true {
		return // The program has asked for markers, so they are delivered like records.
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	// An aborted transaction can be longer than one fetch.
	for hasMoved := true; hasMoved; {
		hasMoved = false
		for leader, tails := range r.tailsByLeader() {
			moved, err := r.passTails(ctx, leader, tails)
			if err != nil { // The check reports a leader that does not answer.
				r.workflow.Log.Debug("franz: the markers could not be fetched", "broker", leader, "error", err)
			}

			hasMoved = hasMoved || moved
		}
	}
}

// tailsByLeader returns the tails of the idle partitions, by the broker that leads them.
func (r *reader) tailsByLeader() map[int32][]tail {
	r.mu.Lock()
	defer r.mu.Unlock()

	tails := map[int32][]tail{}
	for name, p := range r.partitions {
		if !p.hasTail() {
			continue
		}

		leader, _, err := r.client.PartitionLeader(name.topic, name.number)
		if err == nil && leader >= 0 {
			tails[leader] = append(tails[leader], tail{name: name, topicID: p.topic.id, start: p.position})
		}
	}
	return tails
}

// passTails fetches the rest of some idle partitions from the broker that leads them, and moves their positions past
// the transaction markers. It reports whether a position has moved.
func (r *reader) passTails(ctx context.Context, leader int32, tails []tail) (hasMoved bool, _ error) {
	client, err := r.openTailClient()
	if err != nil {
		return false, err
	}

	response, err := tailRequest(tails, r.isolation()).RequestWith(ctx, client.Broker(int(leader)))
	if err != nil {
		return false, err
	}

	// A response has the ids of its topics since Kafka 3.1, and their names before.
	type key struct {
		name    partitionName
		topicID [16]byte
	}

	answers := map[key]*kmsg.FetchResponseTopicPartition{}
	for _, topic := range response.Topics {
		for i, p := range topic.Partitions {
			answers[key{partitionName{topic.Topic, p.Partition}, topic.TopicID}] = &topic.Partitions[i]
		}
	}

	for _, t := range tails {
		answer := answers[key{partitionName{number: t.name.number}, t.topicID}]
		if answer == nil {
			answer = answers[key{name: t.name}]
		}
		if answer != nil && r.moveIdle(t, r.endOfMarkers(t, answer)) {
			hasMoved = true
		}
	}

	return hasMoved, nil
}

// tailRequest returns a request that fetches the given ends of partitions, and does not wait for new records.
func tailRequest(tails []tail, isolation int8) *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	request.IsolationLevel = isolation
	request.MaxBytes = allTailsBytes

	topicIndex := map[string]int{}
	for _, t := range tails {
		i, ok := topicIndex[t.name.topic]
		if !ok {
			i = len(request.Topics)
			topicIndex[t.name.topic] = i
			request.Topics = append(request.Topics, kmsg.FetchRequestTopic{Topic: t.name.topic, TopicID: t.topicID})
		}

		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition = t.name.number
		p.FetchOffset = t.start.Offset
		p.LastFetchedEpoch = t.start.Epoch // The broker then returns nothing from a log that was truncated.
		p.PartitionMaxBytes = tailBytes
		request.Topics[i].Partitions = append(request.Topics[i].Partitions, p)
	}
	return request
}

// endOfMarkers returns the position after the markers and aborted records with which a fetched tail begins.
func (r *reader) endOfMarkers(t tail, answer *kmsg.FetchResponseTopicPartition) kgo.EpochOffset {
	opts := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: t.start.Offset}
	if r.isolation() != readUncommitted {
		opts.IsolationLevel = kgo.ReadCommitted()
	}

	fetch, next := kgo.ProcessFetchPartition(opts, answer, kgo.DefaultDecompressor(), nil)

	// The result has no aborted records, so all that precedes its first ordinary record can be passed.
	firstRecord := slices.IndexFunc(fetch.Records, func(record *kgo.Record) bool { return !record.Attrs.IsControl() })
	markers := fetch.Records
	if firstRecord >= 0 {
		markers = markers[:firstRecord]
	}

	switch {
	case len(markers) > 0:
		return positionAfter(markers[len(markers)-1])
	case firstRecord < 0 && fetch.Err == nil && next > t.start.Offset:
		return kgo.EpochOffset{Epoch: unknown, Offset: next} // The fetch has ended within an aborted transaction.
	}
	return t.start
}

// moveIdle moves the position of an idle partition to the given offset, past the transaction markers that were fetched
// for t. It does nothing if the partition was released or has received records since that fetch began. It reports
// whether the position has changed.
func (r *reader) moveIdle(t tail, to kgo.EpochOffset) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	p := r.partitions[t.name]
	isUnchanged := p != nil && p.hasTail() && p.position == t.start
	if !isUnchanged || to == t.start {
		return false
	}

	p.beginAt(to.Offset, to.Epoch)
	return true
}

// openTailClient returns the second client, which fetches the markers of transactions. It is created at the first call,
// so that a topic without transactions usually needs no further connection.
func (r *reader) openTailClient() (_ *kgo.Client, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tailClient != nil {
		return r.tailClient, nil
	}

	seeds, _ := r.client.OptValue(kgo.SeedBrokers).([]string)
	logins, _ := r.client.OptValue(kgo.SASL).([]sasl.Mechanism)
	r.tailClient, err = kgo.NewClient(
		kgo.SeedBrokers(seeds...),
		kgo.SASL(logins...),
		copyOption(r.client, kgo.Dialer), // The dialer includes TLS.
		copyOption(r.client, kgo.ClientID),
		copyOption(r.client, kgo.MaxVersions),
		kgo.WithContext(r.client.Context()),
		kgo.DisableClientMetrics(),
	)
	return r.tailClient, err
}

func (r *reader) closeTailClient() {
	r.mu.Lock()
	client := r.tailClient
	r.mu.Unlock()

	if client != nil {
		client.Close()
	}
}

// copyOption returns an option with the value that it has in a client.
func copyOption[T any](from *kgo.Client, option func(T) kgo.Opt) kgo.Opt {
	value, _ := from.OptValue(option).(T)
	return option(value)
}
