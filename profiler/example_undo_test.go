package profiler_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func ExampleUndo() {
	orders, bankError := inMemory().Workflow("orders"), errors.New("the bank is closed")
	charge := func(context.Context, string) (string, error) { return "receipt-1", nil }
	ship := func(context.Context, string) (any, error) {
		return nil, profiler.Permanent(errors.New("no such street"))
	}

	handle := func(ctx context.Context) (err error) {
		undoCtx := ctx // a timeout or an errgroup below may replace ctx, and end it before the refund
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
				err = errors.Join(err, profiler.Undo(undoCtx, "refund", "", refund))
			}
		}()

		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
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

// A trip books its parts in parallel. When one is refused, the errgroup interrupts the others, which may have booked
// all the same. So the handler undoes every booking that it has attempted. A receiver has to accept the cancellation of
// a booking that it lacks, and refuse that booking if it arrives later.
func ExampleUndo_parallel() {
	flightIsBooked := make(chan struct{})
	book := func(ctx context.Context, part string) error {
		if part == "hotel" {
			<-flightIsBooked
			return profiler.Permanent(errors.New("the hotel is full"))
		}
		fmt.Println("the airline books, but answers too late")
		close(flightIsBooked)
		<-ctx.Done()
		return ctx.Err()
	}

	handle := func(ctx context.Context) error {
		parts := []string{"flight", "hotel"}
		g, groupCtx := errgroup.WithContext(ctx) // Wait ends groupCtx, so the undos need ctx
		for _, part := range parts {
			g.Go(func() error {
				_, err := profiler.Effect(groupCtx, "book", part, func(ctx context.Context, _ string) (any, error) {
					return nil, book(ctx, part) // pass the key and profiler.ID(ctx) to a real receiver
				})
				return err
			})
		}

		err := g.Wait()
		if !profiler.IsPermanent(err) {
			return err
		}

		for _, part := range parts { // the shared id declares which booking an undo covers
			err = errors.Join(err, profiler.Undo(ctx, "cancel", part, func(ctx context.Context, _ string) error {
				fmt.Println("cancelling any", part, "of", profiler.ID(ctx))
				return nil
			}))
		}
		return err
	}

	fmt.Println(inMemory().Workflow("trips").Deliver(context.Background(), "t-17", handle))
	// Output:
	// the airline books, but answers too late
	// cancelling any flight of t-17
	// cancelling any hotel of t-17
	// the hotel is full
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
