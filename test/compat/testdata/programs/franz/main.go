// This program prints the orders of the program brokers, whose addresses are its arguments.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/franz"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	orders := world.Must(profiler.Connect(ctx)).Workflow("orders")
	handle := func(_ context.Context, r *kgo.Record) error {
		_, err := fmt.Printf("order %q\n", r.Value)
		return err
	}
	fmt.Println("ready")
	world.Must(0, franz.Consume(ctx, orders, franz.Options{}, handle,
		kgo.SeedBrokers(os.Args[1]), kgo.ConsumerGroup("shop"), kgo.ConsumeTopics("orders"),
		kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd())))
}
