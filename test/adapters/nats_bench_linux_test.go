package adapters

import (
	"context"
	"testing"

	natsd "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/interlok-ha/interlok-ha/profiler/natshook"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// BenchmarkConsume has its cluster and its stream in memory, so that no commit hides what natshook costs. The filter
// leaves a gap before each order.
func BenchmarkConsume(b *testing.B) {
	server := must(natsd.NewServer(&natsd.Options{DontListen: true, JetStream: true, StoreDir: b.TempDir()}))
	server.Start()
	defer server.Shutdown()
	conn := must(nats.Connect("", nats.InProcessServer(server), nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort()))
	defer conn.Close()
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	js, subjects := must(jetstream.New(conn)), []string{"refunds", "orders"}
	settings := jetstream.StreamConfig{Name: "all", Subjects: subjects, Storage: jetstream.MemoryStorage}
	must(js.CreateStream(ctx, settings))
	for i := range 2 * b.N {
		must(js.Publish(ctx, subjects[i%2], nil))
	}
	config := jetstream.ConsumerConfig{Durable: "shop", FilterSubject: "orders"}
	must(js.CreateConsumer(ctx, "all", config))
	handled := 0
	handle := func(context.Context, jetstream.Msg) error {
		if handled++; handled == b.N {
			stop()
		}
		return nil
	}
	p, _ := profilertest.New(b)
	b.ReportAllocs()
	b.ResetTimer()
	if err := natshook.Consume(ctx, p.Workflow("orders"), natshook.Options{}, handle, js, "all", config); err != nil {
		b.Fatal(err)
	}
}
