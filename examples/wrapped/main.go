// Wrapped ships the orders that its arguments name, with a workflow that package profiler
// reports to the instance that started it:
//
//	interlok-ha run -- ./wrapped o-17
//
// Its carrier answers only once the file carrier-is-open exists, which gives you time to kill the master.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

type order string

func (o order) ID() string { return string(o) }

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	plugins := must(profiler.Open("failover", profiler.PluginConfig{}))
	p := must(profiler.New(profiler.Config{Plugins: plugins}))
	go func() { _ = p.Run(ctx) }()

	ship := profiler.Wrap(p.Producer("ship"), callCarrier)
	orders := p.Workflow("orders", profiler.Once())
	handle := profiler.Wrap(orders, ship)
	finish := profiler.Wrap(orders, func(context.Context, order) error { return nil }) // what follows the shipment

	for _, m := range must(profiler.Inherited(ctx)) { // what the previous master did not finish
		if slices.Contains(m.Published, "ship") && !m.Unsure {
			retry(ctx, finish, order(m.ID))
		} else {
			retry(ctx, handle, order(m.ID))
		}
	}
	for _, id := range os.Args[1:] {
		retry(ctx, handle, order(id))
	}
	<-ctx.Done()
}

// callCarrier stands for a receiver that accepts each id once, so that an order in doubt can be sent again.
func callCarrier(ctx context.Context, o order) error {
	fmt.Println(os.Getenv("INTERLOK_HA_INSTANCE"), "ships", o)
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if _, err := os.Stat("carrier-is-open"); err == nil {
			return nil
		}
	}
	return context.Cause(ctx)
}

// retry calls handle until the order is done, as a broker would.
func retry(ctx context.Context, handle func(context.Context, order) error, o order) {
	for ctx.Err() == nil {
		err := handle(ctx, o)
		duplicate, isDuplicate := errors.AsType[*profiler.DuplicateError](err)
		if err == nil || (isDuplicate && duplicate.Done) {
			return
		}

		log.Print(err)
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
