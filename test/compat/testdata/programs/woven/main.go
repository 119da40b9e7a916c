// This program marks its steps with comments, like the sample in docs/reference/hooks.md.
package main

import (
	"context"
	"fmt"
	"net/http"

	_ "github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

type Customer struct{ ID string }

type Order struct {
	ID    string
	Buyer Customer
}

//profiler:step orders workflow again
func handle(ctx context.Context, o Order) error { return send(ctx, o.Buyer, pack(ctx, o)) }

//profiler:step pack
func pack(_ context.Context, o Order) string { return "the parcel of " + o.ID }

//profiler:step send producer fence
func send(_ context.Context, to Customer, parcel string) error {
	_, err := fmt.Println("sent", parcel, "to", to.ID)
	return err
}

func main() {
	http.HandleFunc("/orders/{id}/{buyer}", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, handle(r.Context(), Order{r.PathValue("id"), Customer{r.PathValue("buyer")}}))
	})
	world.Serve(http.DefaultServeMux)
}
