package profiler_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strings"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// An order is delivered until it is done. Its charge runs once, and its shipment is repeated with the same key.
func Example() {
	orders := inMemory().Workflow("orders") // a program gets its profiler from Connect, or from package ha
	outage := errors.New("the carrier does not answer")
	handle := func(ctx context.Context) error {
		receipt, err := profiler.Effect(ctx, "charge", "", func(_ context.Context, key string) (string, error) {
			fmt.Println("charging with the key", key)
			return "receipt-1", nil
		})
		if err != nil {
			return err
		}
		_, err = profiler.Effect(ctx, "ship", "", func(_ context.Context, key string) (any, error) {
			fmt.Println("shipping for", receipt, "with the key", key)
			return nil, outage
		})
		return err
	}

	fmt.Println(orders.Deliver(context.Background(), "o-17", handle))
	outage = nil
	fmt.Println(orders.Deliver(context.Background(), "o-17", handle))

	// Output:
	// charging with the key 9528a049-da31-8357-93ea-b619a0cc964d
	// shipping for receipt-1 with the key c264e98e-a121-86f5-8d73-94fefd855474
	// the carrier does not answer
	// shipping for receipt-1 with the key c264e98e-a121-86f5-8d73-94fefd855474
	// <nil>
}

// Start the program with: interlok-ha dev -- PROGRAM
func ExampleConnect() {
	ctx := context.Background()
	p, err := profiler.Connect(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(p.Workflow("orders").Deliver(ctx, "o-17", func(context.Context) error { return nil }))
}

func ExampleStep_Deliver() {
	orders := inMemory().Workflow("orders")
	handle := func(ctx context.Context) error {
		fmt.Println("handling", profiler.ID(ctx))
		return nil
	}
	for range 2 {
		if orders.Deliver(context.Background(), "o-17", handle) == nil {
			fmt.Println("ack")
		}
	}
	// Output:
	// handling o-17
	// ack
	// ack
}

func ExampleEffect() {
	orders, carrierIsOpen := inMemory().Workflow("orders"), false
	handle := func(ctx context.Context) error {
		receipt, err := profiler.Effect(ctx, "charge", "", func(_ context.Context, key string) (string, error) {
			fmt.Println("charging with the key", key)
			return "receipt-1", nil
		})
		if err != nil {
			return err
		}
		if !carrierIsOpen {
			return errors.New("the carrier is closed")
		}

		fmt.Println("shipping for", receipt)
		return nil
	}

	fmt.Println(orders.Deliver(context.Background(), "o-17", handle))
	carrierIsOpen = true
	fmt.Println(orders.Deliver(context.Background(), "o-17", handle))

	// Output:
	// charging with the key 9528a049-da31-8357-93ea-b619a0cc964d
	// the carrier is closed
	// shipping for receipt-1
	// <nil>
}

func ExampleStep_Resume() {
	orders := inMemory().Workflow("orders")
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	fmt.Println(orders.Deliver(ctx, "o-17", func(context.Context) error { return errors.New("the carrier is closed") }))
	_ = orders.Resume(ctx, func(ctx context.Context) error {
		fmt.Println("resuming", profiler.ID(ctx))
		stop()
		return nil
	})
	// Output:
	// the carrier is closed
	// resuming o-17
}

func ExamplePermanent() {
	errUnknown := errors.New("no such customer")
	orders := inMemory().Workflow("orders")
	handle := func(context.Context) error {
		fmt.Println("checking")
		return profiler.Permanent(errUnknown)
	}
	for range 2 {
		err := orders.Deliver(context.Background(), "o-17", handle)
		fmt.Println(errors.Is(err, errUnknown), strings.ReplaceAll(err.Error(), "; ", ";\n"))
	}
	// Output:
	// checking
	// true no such customer
	// true no such customer: this error is stored, and the handler has not run;
	// for another try, run interlok-ha messages retry --workflow orders o-17
}

func ExampleLabel() {
	// The id is an offset of the broker, which means nothing to an operator.
	orders := inMemory().Workflow("orders")
	err := orders.Deliver(context.Background(), "orders/0/8112", func(ctx context.Context) error {
		profiler.Label(ctx, "order", "42") // interlok-ha messages ls --label order=42
		return nil
	})
	fmt.Println(err)
	// Output: <nil>
}

func ExampleIsPermanent() {
	err := fmt.Errorf("charge: %w", profiler.Permanent(errors.New("the card is declined")))
	fmt.Println(profiler.IsPermanent(err), profiler.IsPermanent(context.DeadlineExceeded))
	// Output: true false
}
