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
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/franz"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// topic is a topic of Kafka with two partitions.
type topic struct {
	s       *trial
	cluster *kafkaCluster
	name    string
	admin   *kadm.Client
	// more has further options of the consumer.
	more []kgo.Opt
}

func newTopic(s *trial, cluster *kafkaCluster) *topic {
	admin, err := kadm.NewOptClient(cluster.as("operator", kgo.MetadataMinAge(10*time.Millisecond))...)
	check(s.t, err)
	s.t.Cleanup(admin.Close)
	k := &topic{s: s, cluster: cluster, name: s.name, admin: admin}
	if cluster.hasLogins {
		k.permit()
	}
	return k
}

func mayRead() *kadm.ACLBuilder {
	acl := kadm.NewACLs().Allow("User:shop").AllowHosts("*")
	return acl.ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpRead)
}

// permit gives the consumer the least permissions that the manual lists.
func (k *topic) permit() {
	_, err := k.admin.CreateACLs(k.s.t.Context(), mayRead().Topics(k.s.name).Groups(k.s.name))
	check(k.s.t, err)
}

// sibling creates another topic, whose consumer has the same group.
func (k *topic) sibling(suffix string) *topic {
	other := &topic{s: k.s, cluster: k.cluster, name: k.name + suffix, admin: k.admin}
	other.create()
	return other
}

func (k *topic) create() {
	_, err := k.admin.CreateTopic(k.s.t.Context(), 2, int16(len(k.cluster.addresses)), nil, k.name)
	check(k.s.t, err)
	k.awaitPartitions(2)
}

func (k *topic) remove() {
	_, err := k.admin.DeleteTopic(k.s.t.Context(), k.name)
	check(k.s.t, err)
	k.awaitPartitions(0)
}

func (k *topic) awaitPartitions(n int) {
	client := k.client()
	defer client.Close()
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &k.name}}
	for _, broker := range client.SeedBrokers() {
		k.s.await("each broker has applied the change", func() bool {
			response, err := request.RequestWith(k.s.t.Context(), broker)
			return err == nil && len(response.Topics[0].Partitions) == n
		})
	}
}

func (k *topic) client(more ...kgo.Opt) *kgo.Client {
	more = append(more, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	return must(kgo.NewClient(k.cluster.as("operator", more...)...))
}

// begin writes an order in a transaction, and returns the function that ends it.
func (k *topic) begin(order string) (end func(kgo.TransactionEndTry)) {
	t, client := k.s.t, k.client(kgo.TransactionalID(k.name+order), kgo.TransactionTimeout(10*time.Minute))
	t.Cleanup(client.Close)
	check(t, client.BeginTransaction())
	check(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: k.name, Value: []byte(order)}).FirstErr())
	return func(how kgo.TransactionEndTry) { check(t, client.EndTransaction(t.Context(), how)) }
}

// publish uses a new client, because a client cannot write to a topic that was created anew.
func (k *topic) publish(order string) {
	client := k.client()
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
		kgo.ConsumerGroup(k.s.name),
		kgo.ConsumeStartOffset(start),
		kgo.Dialer(dial),
		kgo.HeartbeatInterval(500 * time.Millisecond),
		kgo.MetadataMinAge(500 * time.Millisecond),
	}
	if k.s.kind == serverSide {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	handle := func(ctx context.Context, r *kgo.Record) error { return k.s.handle(ctx, string(r.Value)) }
	return franz.Consume(ctx, step, franz.Options{}, handle, k.cluster.as("shop", append(opts, k.more...)...)...)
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
	s.awaitReport(call.Unreadable, "OFFSET_OUT_OF_RANGE")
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
	s.awaitReport(call.Waiting, "pattern")
	s.broker = k.sibling("-eu")
}

// The marker follows the last record, so the emptied log starts after the offset that follows that record.
func markerExpires(s *trial) {
	k := s.broker.(*topic)
	s.atEnd, k.more = true, []kgo.Opt{kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd())}
	s.startReading()
	k.begin("paid")(kgo.TryCommit)
	s.placed["paid"] = 1
	k.begin("aborted")(kgo.TryAbort)
	s.await("the offset is past both markers", func() bool { return k.committed() == 4 })
	s.stop()
	k.expire(4)
	s.place("meanwhile")
	s.start()
	s.awaitShipment("meanwhile")
	s.wantLogged("never read", 0)
}

func transactionStaysOpen(s *trial) {
	s.start()
	s.ship("before")
	end := s.broker.(*topic).begin("aborted")
	s.place("held back")
	lab.Wait(s.t, "the log names the transaction", time.Minute+2*patience, func() bool {
		return s.logged("partition=0 offset=1 waiting=2") > 0
	})
	end(kgo.TryAbort)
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
