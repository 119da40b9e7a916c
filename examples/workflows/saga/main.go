// Command saga books a trip, and undoes that if the hotel is down or the run is cancelled.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os/signal"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
)

var saga = flow.Define("saga", func(ctx context.Context, city string) (string, error) {
	err := flow.All(ctx,
		func(ctx context.Context) error { return do(ctx, "book flight", flow.ReturnExhausted()) },
		func(ctx context.Context) error {
			return do(ctx, "book hotel", flow.ReturnExhausted(), flow.Attempts(3))
		},
	)
	// Undo both, because a booking without an answer may have been made. After ErrSuspended no step runs.
	if err != nil {
		err = errors.Join(err, do(ctx, "undo hotel", flow.Compensation()), do(ctx, "undo flight", flow.Compensation()))
	}
	return city, err
}, flow.ReturnCancelled(), flow.Timeout(10*time.Second))

func do(ctx context.Context, what string, options ...flow.StepOption) error {
	_, err := flow.Step(ctx, what, func(ctx context.Context) (int, error) {
		if what == "book hotel" {
			return 0, errors.New("the hotel does not answer")
		}
		return fmt.Println(flow.Key(ctx), what)
	}, options...)
	return err
}

func main() {
	if err := saga.Submit(context.Background(), "1", "Rome"); err != nil {
		log.Fatal(err)
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	err := flow.Run(ctx, saga)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}
