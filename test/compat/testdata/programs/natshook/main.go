// This program prints the orders of the program brokers, whose addresses are its arguments.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/natshook"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	orders := world.Must(profiler.Connect(ctx)).Workflow("orders")
	handle := func(_ context.Context, m jetstream.Msg) error {
		_, err := fmt.Printf("order %q\n", m.Data())
		return err
	}
	fmt.Println("ready")
	js := world.Must(jetstream.New(world.Must(nats.Connect(os.Args[2]))))
	config := jetstream.ConsumerConfig{Durable: "shop", AckWait: time.Second}
	world.Must(0, natshook.Consume(ctx, orders, natshook.Options{}, handle, js, "orders", config))
}
