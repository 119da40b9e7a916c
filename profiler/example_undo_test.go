package profiler_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func ExampleUndo() {
	orders, bankError := inMemory().Workflow("orders"), errors.New("the bank is closed")
	charge := func(context.Context, string) (string, error) { return "receipt-1", nil }
	ship := func(context.Context, string) (any, error) {
		return nil, profiler.Permanent(errors.New("no such street"))
	}
	handle := func(ctx context.Context) (err error) {
		receipt, err := profiler.Effect(ctx, "charge", "", charge)
		if err != nil {
			return err
		}
		refund := func(context.Context, string) error {
			fmt.Println("refund of", receipt, "returns:", bankError)
			return bankError
		}
		defer func() {
			if profiler.IsPermanent(err) {
				err = errors.Join(err, profiler.Undo(ctx, "refund", "", refund))
			}
		}()
		_, err = profiler.Effect(ctx, "ship", "", ship)
		return err
	}
	for range 2 {
		fmt.Println("final:", profiler.IsPermanent(orders.Deliver(context.Background(), "o-17", handle)))
		bankError = nil
	}
	// Output:
	// refund of receipt-1 returns: the bank is closed
	// final: false
	// refund of receipt-1 returns: <nil>
	// final: true
}

func ExampleGraceful() {
	orders := inMemory().Workflow("orders", profiler.Graceful())
	err := orders.Deliver(context.Background(), "o-17", func(context.Context) error {
		fmt.Println("a planned stop would let this delivery finish")
		return nil
	})
	fmt.Println(err)
	// Output:
	// a planned stop would let this delivery finish
	// <nil>
}
