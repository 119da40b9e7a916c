// This program needs 0.6.0, but runs under an instance of 0.5.0 too. A request's body is the order.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

func sell(w http.ResponseWriter, r *http.Request) {
	ctx, order := r.Context(), world.Must(io.ReadAll(r.Body))
	call := func(name string) error {
		if world.Has(name + "-fails") {
			return errors.New("the receiver is down")
		}
		fmt.Printf("%s %s\n", name, order)
		return nil
	}
	effect := func(name string) error {
		_, err := profiler.Effect(ctx, name, "", func(context.Context, string) (any, error) { return nil, call(name) })
		return err
	}
	if effect("charge") == nil && effect("ship") == nil {
		w.WriteHeader(http.StatusCreated)
		return
	}
	if r.URL.Path == "/refundable" {
		_ = profiler.Undo(ctx, "refund", "", func(context.Context, string) error { return call("refund") })
	}
	w.WriteHeader(http.StatusBadRequest)
}

func main() {
	orders := world.Must(profiler.Connect(context.Background())).Workflow("orders", profiler.Graceful())
	o := httphook.Options{Caller: func(*http.Request) string { return "ann" }, KeyOptional: true}
	world.Serve(httphook.Middleware(orders, o)(http.HandlerFunc(sell)))
}
