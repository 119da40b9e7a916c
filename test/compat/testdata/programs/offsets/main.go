// This program relies on where franz.Consume of 0.5.0 begins, on what it commits, and on which records its hooks
// receive. It contains its broker.
package main

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/franz"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

type offsets = map[string]map[int32]kgo.Offset

func main() {
	ctx := context.Background()
	p := world.Must(profiler.Connect(ctx))
	broker := world.Must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders")))
	seeds := kgo.SeedBrokers(broker.ListenAddrs()...)
	client := world.Must(kgo.NewClient(seeds))
	admin := kadm.NewClient(client)
	day := func(n int) time.Time { return time.Date(2100, 1, 1+n, 0, 0, 0, 0, time.UTC) }
	for n := range 4 {
		world.Must(client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Timestamp: day(n)}).First())
	}
	// readOne stops during the first record.
	readOne := func(parent context.Context, group string, opts ...kgo.Opt) kadm.OffsetResponse {
		ctx, stop := context.WithCancel(parent)
		defer stop()
		handle := func(_ context.Context, r *kgo.Record) error {
			fmt.Println(group, "begins at", r.Offset)
			stop()
			return nil
		}
		opts = append(opts, seeds, kgo.ConsumerGroup(group))
		world.Must(0, franz.Consume(ctx, p.Workflow(group), franz.Options{}, handle, opts...))
		stored := world.Must(admin.FetchOffsets(parent, group))["orders"][0]
		fmt.Println(group, "has committed", stored.At)
		return stored
	}
	at, topic := kgo.NewOffset(), kgo.ConsumeTopics("orders")
	fixed := func(o kgo.Offset) kgo.Opt { return kgo.ConsumePartitions(offsets{"orders": {0: o}}) }

	readOne(ctx, "relative", topic, kgo.ConsumeStartOffset(at.AtEnd().Relative(-2)))
	readOne(ctx, "by-time", fixed(at.AfterMilli(day(1).UnixMilli())))
	readOne(ctx, "adjusted", topic, kgo.AdjustFetchOffsetsFn(func(context.Context, offsets) (offsets, error) {
		return offsets{"orders": {0: at.At(3)}}, nil
	}))

	// A tool moves the offset, and keeps its metadata.
	moved := readOne(ctx, "reset", fixed(at.At(2))).Offset
	moved.At = 1
	world.Must(0, admin.CommitAllOffsets(ctx, "reset", kadm.Offsets{"orders": {0: moved}}))
	readOne(ctx, "reset", fixed(at.At(2)))

	labelled := kgo.PreCommitFnContext(ctx, func(request *kmsg.OffsetCommitRequest) error {
		request.Topics[0].Partitions[0].Metadata = new("build 17")
		return nil
	})
	fmt.Println("its metadata is", readOne(labelled, "labelled", topic).Metadata)

	// The mark of 0.6.0 is written, and one that names a deleted topic voids its offset.
	about := world.Must(admin.Metadata(ctx, "orders"))
	mark := func(id [16]byte) string { return fmt.Sprintf("interlok-ha 3 %q %x 1", about.Cluster, id) }
	fmt.Println("it has the mark of 0.6.0:", strings.HasPrefix(moved.Metadata+" ", mark(about.Topics["orders"].ID)+" "))
	moved.At, moved.Metadata = 3, mark([16]byte{1})
	world.Must(0, admin.CommitAllOffsets(ctx, "recreated", kadm.Offsets{"orders": {0: moved}}))
	readOne(ctx, "recreated", topic)

	// The last record is in a transaction, and the program has hooks for records.
	till := world.Must(kgo.NewClient(seeds, kgo.TransactionalID("till")))
	world.Must(0, till.BeginTransaction())
	world.Must(till.ProduceSync(ctx, &kgo.Record{Topic: "orders", Timestamp: day(4)}).First())
	world.Must(0, till.EndTransaction(ctx, kgo.TryCommit))
	hooks := new(recordHooks)
	readOne(ctx, "hooked", fixed(at.At(4)), kgo.WithHooks(hooks))
	fmt.Println("the hooks have seen a record:", hooks.sawRecord.Load())
	fmt.Println("the hooks have seen a marker:", hooks.sawMarker.Load())
	world.Serve(http.NotFoundHandler())
}

// recordHooks stands for an interceptor, such as one that decrypts each record.
type recordHooks struct{ sawRecord, sawMarker atomic.Bool }

func (h *recordHooks) OnFetchRecordBuffered(r *kgo.Record) {
	if r.Attrs.IsControl() {
		h.sawMarker.Store(true)
	} else {
		h.sawRecord.Store(true)
	}
}

func (h *recordHooks) OnFetchRecordUnbuffered(r *kgo.Record, _ bool) { h.OnFetchRecordBuffered(r) }
