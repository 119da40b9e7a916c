package main

import (
	"context"
	"flag"
	"fmt"

	"github.com/interlok-ha/interlok-ha/profiler"
)

var fullRestart = flag.Bool("full-restart", false, "restart a full cache that has failing messages in flight")

// playFullRestart fills the cache in the first term, while the same invoices fail again and again. Each term ends by
// printing how many ids the cache remembers.
func playFullRestart(ctx context.Context, p *profiler.Profiler) {
	request := "finish"
	if *termNumber == 1 {
		request = "stop"
		fillDuringOutage(ctx, p.Workflow("invoices"))
	}

	fmt.Printf("the cache remembers %d ids\n", listMessages("state=done&limit=1").Matches)
	fmt.Println("please", request)
	<-ctx.Done()
}

// fillDuringOutage completes invoices in small batches until the cache evicts some. The failing invoices come again
// after each batch, so they first get errors in spare memory, and then lose those.
func fillDuringOutage(ctx context.Context, billing *profiler.Step) {
	done := 0
	for batch := 2000; listMessages("state=done&limit=1").Matches == done; batch = 150 {
		forInvoices(invoices-abandonedInvoices, func(id string) { abandon(ctx, billing, "x"+id) })
		forInvoices(invoices-batch, func(id string) {
			err := billing.Deliver(ctx, fmt.Sprint(done, id), func(context.Context) error { return nil })
			if err != nil {
				fmt.Printf("%.12s is not done: %v\n", id, err)
			}
		})
		done += batch
	}
}
