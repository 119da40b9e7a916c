package franz

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// topic is the topic "orders" with two partitions.
type topic struct {
	t      *testing.T
	broker *kfake.Cluster
	client *kgo.Client
}

func newTopic(t *testing.T) *topic {
	t.Helper()
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(broker.Close)
	return &topic{t, broker, client(t, broker, kgo.RecordPartitioner(kgo.ManualPartitioner()))}
}

func (k *topic) produce(partition int32, values ...string) (records []*kgo.Record) {
	k.t.Helper()
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: "orders", Partition: partition, Value: []byte(value)})
	}
	if err := k.client.ProduceSync(k.t.Context(), records...).FirstErr(); err != nil {
		k.t.Error(err)
	}
	return records
}

// consume runs Consume until it has passed the record "last" to fn, and returns the values that fn got.
func (k *topic) consume(p *profiler.Profiler, o Options, fn func(value string) error, opts ...kgo.Opt) (got []string) {
	k.t.Helper()
	ctx, stop := context.WithTimeout(k.t.Context(), 40*time.Second) // less than a group waits for a dead member
	defer stop()
	var mu sync.Mutex // guards got
	err := Consume(ctx, p.Workflow("orders"), o, func(ctx context.Context, r *kgo.Record) error {
		mu.Lock()
		got = append(got, string(r.Value))
		mu.Unlock()
		if string(r.Value) == "last" {
			stop()
		}
		return errors.Join(ctx.Err(), fn(string(r.Value)))
	}, append(opts, kgo.SeedBrokers(k.broker.ListenAddrs()...))...)
	if err != nil || !slices.Contains(got, "last") {
		k.t.Fatalf("Consume returns %v after %.20q", err, got)
	}
	return got
}

func (k *topic) committed(partition int32) int64 {
	offsets, _ := kadm.NewClient(k.client).FetchOffsets(k.t.Context(), "shop")
	o, _ := offsets.Lookup("orders", partition)
	return o.At
}

func succeed(string) error { return nil }

func inGroup(more ...kgo.Opt) []kgo.Opt {
	return append(more, kgo.ConsumerGroup("shop"), kgo.ConsumeTopics("orders"))
}

func fixed(partition int32) kgo.Opt {
	return kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"orders": {partition: kgo.NewOffset().AtStart()}})
}

func same(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The second cluster has no records of its own, so only the offsets can make it skip anything.
func TestOnlyWhatHasEndedIsCommitted(t *testing.T) {
	for name, opts := range map[string][]kgo.Opt{
		"in a group":       inGroup(),
		"fixed":            {kgo.ConsumerGroup("shop"), fixed(1)},
		"fixed, any group": {fixed(1)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newTopic(t)
			if k.produce(1, "done", "refused", "last"); name != "in a group" {
				k.produce(0, "of another shard")
			}
			first, _ := profilertest.New(t)
			results := map[string]error{"refused": profiler.Permanent(errors.New("no")), "last": errors.New("not now")}
			handle := func(value string) error { return results[value] }
			same(t, k.consume(first, Options{}, handle, opts...), "done", "refused", "last")
			second, _ := profilertest.New(t)
			same(t, k.consume(second, Options{}, succeed, opts...), "last")
			if at := k.committed(1); at != 3 && name != "fixed, any group" {
				t.Errorf("after a stop during the last record, the offset is %d", at)
			}
		})
	}
}

// Without a committed offset, the next master would begin at the end again.
func TestFirstRecordIsNotLostToAConsumerThatBeginsAtTheEnd(t *testing.T) {
	end := kgo.NewOffset().AtEnd()
	partitions := map[string]map[int32]kgo.Offset{"orders": {0: end}}
	for name, opts := range map[string][]kgo.Opt{
		"in a group": inGroup(kgo.ConsumeResetOffset(end)),
		"fixed":      {kgo.ConsumerGroup("shop"), kgo.ConsumePartitions(partitions)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newTopic(t)
			k.produce(0, "too early")
			fetching := make(chan struct{})
			k.broker.ControlKey(kmsg.Fetch.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
				k.broker.DropControl()
				close(fetching)
				return nil, nil, false
			})
			go func() {
				<-fetching
				k.produce(0, "last")
			}()
			p, takeover := profilertest.New(t)
			same(t, k.consume(p, Options{}, func(string) error {
				if at := k.committed(0); at != 1 {
					t.Errorf("during the first record, the offset is %d", at)
				}
				return errors.New("not now")
			}, opts...), "last")
			same(t, k.consume(takeover(), Options{}, succeed, opts...), "last")
		})
	}
}

func TestFailingRecordDelaysOnlyItsPartition(t *testing.T) {
	t.Parallel()
	k := newTopic(t)
	behind := slices.Repeat([]string{"behind"}, maxWaitingRecords)
	k.produce(0, "failing")
	var overtaken atomic.Bool
	var arrive sync.Once
	var handled atomic.Int32
	p, _ := profilertest.New(t)
	got := k.consume(p, Options{}, func(value string) error {
		switch {
		case value == "other":
			overtaken.Store(true)
		case value == "failing" && !overtaken.Load():
			arrive.Do(func() {
				k.produce(0, behind...) // these pause the partition
				k.produce(1, "other")
			})
			return errors.New("not now")
		case value == "behind" && handled.Add(1) == 1:
			k.produce(0, "last")
		}
		return nil
	}, inGroup()...)
	same(t, slices.Compact(got), "failing", "other", "failing", "behind", "last")
	if handled.Load() != maxWaitingRecords {
		t.Errorf("%d of the waiting records were handled", handled.Load())
	}
}

func TestConsumeSkipsWhatOnceHasDone(t *testing.T) {
	t.Parallel()
	k := newTopic(t)
	records := k.produce(0, "done", "last")
	p, takeover := profilertest.New(t)
	ctx, once := t.Context(), p.Workflow("orders", profiler.Once())
	earlier := once.Do(ctx, ID(records[0]), func(context.Context) error { return nil })
	if err := errors.Join(earlier, p.Flush(ctx)); err != nil {
		t.Fatal(err)
	}
	same(t, k.consume(takeover(), Options{}, succeed, inGroup()...), "last")
}

func TestRecordsOfANewTopicAreNotSkipped(t *testing.T) {
	t.Parallel()
	p, _ := profilertest.New(t)
	for _, created := range []int64{1000, 2000} {
		k := newTopic(t)
		r := &kgo.Record{Topic: "orders", Value: []byte("last"), Timestamp: time.UnixMilli(created)}
		if err := k.client.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
		same(t, k.consume(p, Options{}, succeed, fixed(0)), "last")
	}
}

func TestEveryOwnIDIsUsable(t *testing.T) {
	t.Parallel()
	k, long := newTopic(t), strings.Repeat("x", 701)
	k.produce(0, "a", "a", "", "", "\xff", "\xff", long, long, "last")
	p, _ := profilertest.New(t)
	byValue := Options{ID: func(r *kgo.Record) string { return string(r.Value) }}
	same(t, k.consume(p, byValue, succeed, inGroup()...), "a", "", "", "\xff", long, "last")
}

// Two clusters share the group, and the second one knows only the offsets.
func TestRebalanceRepeatsNothing(t *testing.T) {
	t.Parallel()
	k := newTopic(t)
	k.produce(0, "before")
	k.produce(1, "before")
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	var members sync.WaitGroup
	defer members.Wait()
	defer stop()
	handled := make(chan string, 10)
	join := func(name string, opts ...kgo.Opt) {
		p, _ := profilertest.New(t)
		opts = append(opts, kgo.SeedBrokers(k.broker.ListenAddrs()...), kgo.InstanceID(name),
			kgo.HeartbeatInterval(100*time.Millisecond))
		members.Go(func() {
			err := Consume(ctx, p.Workflow("orders"), Options{}, func(_ context.Context, r *kgo.Record) error {
				handled <- name + " " + string(r.Value)
				return nil
			}, inGroup(opts...)...)
			if err != nil {
				t.Error(err)
			}
		})
	}
	two := func() (got []string) {
		for range 2 {
			select {
			case text := <-handled:
				got = append(got, text)
			case <-ctx.Done():
			}
		}
		slices.Sort(got)
		return got
	}
	join("a", kgo.OnPartitionsRevoked(func(_ context.Context, _ *kgo.Client, gone map[string][]int32) {
		if len(gone["orders"]) == 1 && ctx.Err() == nil {
			k.produce(0, "after")
			k.produce(1, "after")
		}
	}))
	same(t, two(), "a before", "a before")
	join("b")
	same(t, two(), "a after", "b after")
}

func TestWrongOptionsAreRefusedWithARemedy(t *testing.T) {
	k := newTopic(t)
	p, _ := profilertest.New(t)
	for want, opts := range map[string][]kgo.Opt{
		"remove kgo.TransactionalID": inGroup(kgo.TransactionalID("t")),
		"only Consume may commit":    inGroup(kgo.AutoCommitMarks()),
		"not both":                   {kgo.ConsumeTopics("other"), fixed(0)},
		"pass kgo.ConsumerGroup":     {kgo.ConsumeTopics("orders")},
	} {
		opts = append(opts, kgo.SeedBrokers(k.broker.ListenAddrs()...))
		err := Consume(t.Context(), p.Workflow("orders"), Options{}, nil, opts...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestSecondCallDoesNotPushTheFirstOutOfItsGroup(t *testing.T) {
	t.Parallel()
	k := newTopic(t)
	k.produce(0, "last")
	p, _ := profilertest.New(t)
	second := func(more ...kgo.Opt) error {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		dial := kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
			stop() // the call was accepted
			return nil, net.ErrClosed
		})
		more = append(more, dial, kgo.SeedBrokers(k.broker.ListenAddrs()...), kgo.ConsumerGroup("shop"))
		return Consume(ctx, p.Workflow("orders"), Options{}, nil, append(more, kgo.ConsumeTopics("returns"))...)
	}
	k.consume(p, Options{}, func(string) error {
		if err := second(); err == nil || !strings.Contains(err.Error(), "kgo.InstanceID of its own") {
			t.Errorf("with the same id: got %v", err)
		}
		if err := second(kgo.InstanceID("returns")); err != nil {
			t.Errorf("with an id of its own: %v", err)
		}
		return nil
	}, inGroup()...)
	if err := second(); err != nil {
		t.Errorf("after the first call: %v", err)
	}
}

func TestNamesForKafkaAreValidAndStayDifferent(t *testing.T) {
	same(t, []string{kafkaName("shard0-orders.default.orders")}, "shard0-orders.default.orders")
	for _, name := range []string{"größe.a b", strings.Repeat("x", 300)} {
		got, similar := kafkaName(name), kafkaName(name[:len(name)-1]+"?")
		if notInName.MatchString(got) || len(got) > 249 || got == similar {
			t.Errorf("%q becomes %q", name, got)
		}
	}
}
