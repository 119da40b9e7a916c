package main

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// runShop is a program with a handler, two durable runs, and two messages whose hooks only report.
func runShop() {
	ctx := context.Background()
	p, err := profiler.Connect(ctx)
	if err != nil {
		log.Fatal(err)
	}

	err = p.Workflow("orders").Deliver(ctx, "o-17", func(ctx context.Context) error {
		fmt.Println("the handler runs")
		_, err := profiler.Effect(ctx, "charge", "", func(context.Context, string) (int, error) { return 1, nil })
		return err
	})

	invoices := flow.Define("invoices", func(context.Context, int) (int, error) { return 0, nil })
	go func() { log.Fatal(flow.Run(ctx, invoices)) }()

	audit := p.Workflow("audit", profiler.Fence(), profiler.Again())
	for _, id := range []string{"1", "2"} {
		err = errors.Join(err, invoices.Start(ctx, "i-"+id, 0))
		_, runErr := invoices.Wait(ctx, "i-"+id)
		err = errors.Join(err, runErr, audit.Do(ctx, "a-"+id, func(context.Context) error { return nil }))
	}
	if err != nil {
		log.Fatal(err)
	}
}
