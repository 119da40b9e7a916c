package natshook_test

import (
	"context"
	"log"
	"os/signal"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/natshook"
)

// Each order is shipped in an effect, which no master repeats once it is committed.
func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	p, err := profiler.Connect(ctx)
	if err != nil {
		log.Print(err)
		return
	}
	conn, err := nats.Connect("nats://127.0.0.1:4222",
		nats.MaxReconnects(-1), nats.RetryOnFailedConnect(true), nats.IgnoreAuthErrorAbort(),
		nats.PingInterval(10*time.Second), nats.MaxPingsOutstanding(3),
		nats.FlusherTimeout(30*time.Second), nats.ReconnectOnFlusherError())
	if err != nil {
		log.Print(err)
		return
	}
	defer conn.Close()
	js, _ := jetstream.New(conn) // only an option can make it fail
	handle := func(ctx context.Context, m jetstream.Msg) error {
		_, err := profiler.Effect(ctx, "ship", "", func(_ context.Context, key string) (any, error) {
			log.Printf("shipping %s with the key %s", m.Data(), key)
			return nil, nil
		})
		return err
	}
	err = natshook.Consume(ctx, p.Workflow("orders"), natshook.Options{}, handle,
		js, "orders", jetstream.ConsumerConfig{Durable: "shop", AckWait: 5 * time.Second})
	if err != nil {
		log.Print(err)
	}
}
