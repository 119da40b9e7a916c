// Shipping charges the order o-17, and stays in its shipment until the message is cancelled.
package main

import (
	"context"
	"log"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func main() {
	ctx := context.Background()
	p, err := profiler.Connect(ctx)
	if err != nil {
		log.Fatal(err)
	}

	orders := p.Workflow("orders")
	log.Println("o-17 has ended; error:", orders.Deliver(ctx, "o-17", handle))
	log.Fatal(orders.Resume(ctx, handle))
}

func handle(ctx context.Context) error {
	_, err := profiler.Effect(ctx, "charge", "", func(context.Context, string) (string, error) {
		return "receipt-1", nil
	})
	if err != nil {
		return err
	}

	_, err = profiler.Effect(ctx, "ship", "", func(ctx context.Context, _ string) (any, error) {
		log.Println("shipping", profiler.ID(ctx))
		<-ctx.Done()
		return nil, ctx.Err()
	})
	return err
}
