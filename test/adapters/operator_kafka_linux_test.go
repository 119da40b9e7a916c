package adapters

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/internal/ledger"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/franz"
)

// topic is a topic of Kafka with two partitions.
type topic struct {
	s             *trial
	address, name string
	admin         *kadm.Client
	// more has further options of the consumer.
	more []kgo.Opt
}

func newTopic(s *trial, address string) *topic {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(address), kgo.MetadataMinAge(10*time.Millisecond))
	check(s.t, err)
	s.t.Cleanup(admin.Close)
	return &topic{s: s, address: address, name: s.name, admin: admin}
}

// sibling creates another topic, whose consumer has the same group.
func (k *topic) sibling(suffix string) *topic {
	other := &topic{s: k.s, address: k.address, name: k.name + suffix, admin: k.admin}
	other.create()
	return other
}

func (k *topic) create() {
	_, err := k.admin.CreateTopic(k.s.t.Context(), 2, 1, nil, k.name)
	check(k.s.t, err)
	k.awaitPartitions(2)
}

func (k *topic) remove() {
	_, err := k.admin.DeleteTopic(k.s.t.Context(), k.name)
	check(k.s.t, err)
	k.awaitPartitions(0)
}

func (k *topic) awaitPartitions(n int) {
	k.s.await("the broker has applied the change", func() bool {
		topics, err := k.admin.ListTopics(k.s.t.Context(), k.name)
		return err == nil && len(topics[k.name].Partitions) == n
	})
}

// publish uses a new client, because a client cannot write to a topic that was created anew.
func (k *topic) publish(order string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(k.address), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	check(k.s.t, err)
	defer client.Close()
	record := &kgo.Record{Topic: k.name, Partition: k.s.partition, Value: []byte(order)}
	check(k.s.t, client.ProduceSync(k.s.t.Context(), record).FirstErr())
}

func (k *topic) at(n int) (o kadm.Offsets) {
	o.AddOffset(k.name, 0, int64(n), -1)
	return o
}

func (k *topic) expire(n int) {
	deleted, err := k.admin.DeleteRecords(k.s.t.Context(), k.at(n))
	check(k.s.t, cmp.Or(err, deleted.Error()))
}

func (k *topic) reset(n int) {
	k.s.request(func(ctx context.Context) error { return k.admin.CommitAllOffsets(ctx, k.s.name, k.at(n)) })
}

func (k *topic) committed() int64 {
	offsets, _ := k.admin.FetchOffsets(k.s.t.Context(), k.s.name)
	if o, ok := offsets.Lookup(k.name, 0); ok {
		return o.At
	}
	return -1
}

func (k *topic) hasPosition() bool { return k.committed() >= 0 }

func (k *topic) consume(ctx context.Context, step *profiler.Step) error {
	start, what := kgo.NewOffset().AtStart(), kgo.ConsumeTopics(k.name)
	if k.s.atEnd {
		start = start.AtEnd()
	}
	if k.s.kind == fixed {
		what = kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{k.name: {0: start, 1: start}})
	}
	dial := func(_ context.Context, network, address string) (net.Conn, error) {
		return k.s.line.Dial(network, address)
	}
	opts := []kgo.Opt{
		what,
		kgo.SeedBrokers(k.address),
		kgo.ConsumerGroup(k.s.name),
		kgo.ConsumeStartOffset(start),
		kgo.Dialer(dial),
		kgo.HeartbeatInterval(500 * time.Millisecond),
		kgo.MetadataMinAge(500 * time.Millisecond),
	}
	handle := func(ctx context.Context, r *kgo.Record) error { return k.s.handle(ctx, string(r.Value)) }
	return franz.Consume(ctx, step, franz.Options{}, handle, append(opts, k.more...)...)
}

// An expiry takes at least a minute, so the operator deletes the offset instead.
func offsetExpires(s *trial) {
	k := s.broker.(*topic)
	s.start()
	s.ship("quiet")
	s.await("the order is committed", func() bool { return k.committed() == 1 })
	deleted, err := k.admin.DeleteOffsets(s.t.Context(), s.name, k.at(0).TopicsSet())
	check(s.t, cmp.Or(err, deleted.Error()))
	s.await("the offset is renewed", k.hasPosition)
	s.stop()
	s.forget()
	s.start()
}

func offsetIsReset(s *trial) {
	k := s.broker.(*topic)
	s.before("poison", func() error { return errors.New("not now") })
	k.publish("poison")
	s.start()
	s.awaitTries("poison", 1)
	k.reset(1)
}

// The broker answers every check, so only the errors of the polls show that nothing is read.
func fetchesAreRefused(s *trial) {
	k := s.broker.(*topic)
	k.publish("expired")
	k.reset(0)
	k.expire(1)
	k.more = []kgo.Opt{kgo.ConsumeResetOffset(kgo.NoResetOffset())}
	s.start()
	s.awaitReport(ledger.Failed, "OFFSET_OUT_OF_RANGE")
	s.await("the client repeats the error", func() bool {
		return strings.Count(s.log(), "a fetch has failed workflow="+s.name) > 2
	})
	s.stop()
	k.more = nil
	s.start()
}

func otherClientHasCommitted(s *trial) {
	s.broker.publish("history")
	s.place("unread")
	s.broker.(*topic).reset(1)
	s.atEnd = true
	s.start()
}

// The leader of a group notices its own change, so the topic is added to the member that has joined second. Only the
// real Kafka then returns the former assignment.
func releaseAddsTopic(s *trial) {
	k := s.broker.(*topic)
	leader, added := k.sibling("-refunds"), k.sibling("-eu")
	stopLeader := s.run(leader.name, leader.consume)
	s.await("the leader reads", leader.hasPosition)
	s.start()
	s.ship("before")
	s.stop()
	k.more = []kgo.Opt{kgo.ConsumeTopics(k.name, added.name)}
	s.start()
	s.broker = added
	s.ship("added")
	stopLeader()
}

// The first partition is added while the consumer runs, and the second one during a takeover.
func partitionsAreAdded(s *trial) {
	k := s.broker.(*topic)
	grow := func(n int) {
		grown, err := k.admin.UpdatePartitions(s.t.Context(), n, k.name)
		check(s.t, cmp.Or(err, grown.Error()))
		k.awaitPartitions(n)
		s.partition = int32(n - 1)
	}
	s.atEnd = true
	s.startReading()
	grow(3)
	s.ship("third")
	s.stop()
	grow(4)
	s.place("fourth")
	s.start()
}

func patternSelectsTopics(s *trial) {
	k := s.broker.(*topic)
	k.more = []kgo.Opt{kgo.ConsumeRegex(), kgo.ConsumeTopics(k.name + "-.*"), kgo.MetadataMaxAge(time.Second)}
	k.publish("of another topic")
	s.start()
	s.awaitReport(ledger.Waiting, "pattern")
	s.broker = k.sibling("-eu")
}

// The marker follows the last record, so the emptied log starts after the offset that follows that record.
func markerExpires(s *trial) {
	k, ctx := s.broker.(*topic), s.t.Context()
	s.atEnd, k.more = true, []kgo.Opt{kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd())}
	s.startReading()
	manual := kgo.RecordPartitioner(kgo.ManualPartitioner())
	client := must(kgo.NewClient(kgo.SeedBrokers(k.address), kgo.TransactionalID(k.name), manual))
	defer client.Close()
	check(s.t, client.BeginTransaction())
	check(s.t, client.ProduceSync(ctx, &kgo.Record{Topic: k.name, Value: []byte("paid")}).FirstErr())
	check(s.t, client.EndTransaction(ctx, kgo.TryCommit))
	s.placed["paid"] = 1
	s.await("the order is committed", func() bool { return k.committed() == 1 })
	k.expire(2)
	isLogged := func() bool { return strings.Contains(s.log(), "topic="+k.name+" partition=0 first=") }
	s.await("the consumer notices", func() bool { return k.committed() == 2 || isLogged() })
	if isLogged() {
		s.t.Error("the marker is logged as a loss")
	}
	s.stop()
	s.place("meanwhile")
	s.start()
}

// offsetIsBeforeLog has a consumer that starts at the end. It skips its backlog only if it also resets to the end.
func offsetIsBeforeLog(resets bool) func(*trial) {
	return func(s *trial) {
		k, end := s.broker.(*topic), kgo.NewOffset().AtEnd()
		s.atEnd, k.more = true, []kgo.Opt{kgo.ConsumeStartOffset(end)}
		if resets {
			k.more = []kgo.Opt{kgo.ConsumeResetOffset(end)}
		}
		s.startReading()
		s.ship("first")
		s.stop()
		k.publish("expired")
		k.publish("expired too")
		if resets {
			k.publish("stale")
		} else {
			s.place("kept")
		}
		k.expire(3)
		s.start()
		s.awaitLog("topic=" + k.name + " partition=0 first=1 last=2")
		s.await("the new position is committed", func() bool { return k.committed() == 4 })
		s.stop()
		s.place("meanwhile")
		s.start()
	}
}
