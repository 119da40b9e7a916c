// This program delivers and resumes an order. It prints to standard output, and its receipt has no time.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

var check *profiler.Step

func main() {
	ctx := context.Background()
	p, err := profiler.Connect(ctx)
	if err != nil {
		log.Fatal(err)
	}
	orders := p.Workflow("orders")
	check = p.Service("check")
	fmt.Println("ready")
	// Errors are no outcomes, because it depends on chance whether the program outlives its instance.
	if !world.Has("without-arguments") && orders.Deliver(ctx, "o-17", handle) == nil {
		fmt.Println("o-17 has ended")
	}
	log.Fatal(orders.Resume(ctx, handle))
}

func handle(ctx context.Context) error {
	if err := check.Do(ctx, "", func(context.Context) error { return nil }); err != nil {
		return err
	}
	receipt, err := profiler.Effect(ctx, "charge", "", func(ctx context.Context, key string) (string, error) {
		fmt.Println("charging", profiler.ID(ctx), "with the key", key)
		return "receipt-" + profiler.ID(ctx), nil
	})
	if err != nil {
		return err
	}
	_, err = profiler.Effect(ctx, "ship", "", func(ctx context.Context, key string) (any, error) {
		fmt.Println("shipping", profiler.ID(ctx), "for", receipt, "with the key", key)
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) { // this gives you time to kill the master
			if _, err := os.Stat("carrier-is-open"); err == nil {
				return nil, nil
			}
		}
		return nil, ctx.Err()
	})
	return err
}
