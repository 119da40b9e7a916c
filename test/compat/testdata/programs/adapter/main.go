// This program makes the calls that the adapters of 0.6.0 have added to the stream of steps. It uses the internal
// packages as those adapters do, so it needs no broker. A request's body is the id of a message.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/consumer"
	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

var errDown = errors.New("the carrier is down")

func main() {
	ctx := context.Background()
	p := world.Must(profiler.Connect(ctx))
	orders := world.Must(consumer.Open(ctx, "adapter", p.Workflow("orders")))
	orders.Source([]string{"broker.invalid:4222"}).Report(ctx, fmt.Errorf("the stream %w", consumer.ErrAbsent))

	http.HandleFunc("/exhaust", func(_ http.ResponseWriter, r *http.Request) {
		id := string(world.Must(io.ReadAll(r.Body)))
		_ = orders.Try(ctx, id+"-tried", &delivery.Exchange{Last: true}, func(context.Context) error { return errDown })
		orders.ReportExhausted(ctx, id+"-untried", errDown)
	})

	// The program dies at its signal, so this effect ends only if the planned stop waits for it.
	outlastStop := func(context.Context, string) (any, error) {
		fmt.Println("waiting for the stop")
		for errors.Is(p.Workflow("probes").Deliver(ctx, "p", func(context.Context) error { return errDown }), errDown) {
			time.Sleep(50 * time.Millisecond)
		}
		time.Sleep(time.Second)
		fmt.Println("the stop has waited")
		return nil, nil
	}
	keyless := func(_ http.ResponseWriter, r *http.Request) {
		_, _ = profiler.Effect(r.Context(), "ship", "", outlastStop)
	}
	o := httphook.Options{Caller: func(*http.Request) string { return "ann" }, KeyOptional: true}
	http.Handle("/keyless", httphook.Middleware(p.Workflow("requests"), o)(http.HandlerFunc(keyless)))
	world.Serve(http.DefaultServeMux)
}
