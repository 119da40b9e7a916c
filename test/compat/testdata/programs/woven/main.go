// This program marks its steps with comments, like the sample in docs/reference/hooks.md.
package main

import (
	"context"
	"fmt"
	"net/http"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

type Customer struct{ ID string }

type Order struct {
	ID    string
	Buyer Customer
}

//profiler:step orders workflow
func handle(ctx context.Context, o Order) error { return send(ctx, o.Buyer, pack(ctx, o)) }

//profiler:step pack
func pack(_ context.Context, o Order) string { return "the parcel of " + o.ID }

//profiler:step send producer fence
func send(_ context.Context, to Customer, parcel string) error {
	_, err := fmt.Println("sent", parcel, "to", to.ID)
	return err
}

//profiler:step stock
func inStock(ctx context.Context) bool { return world.WaitWhile(ctx, "no-stock") == nil }

func book(w http.ResponseWriter, r *http.Request) {
	fmt.Println("waiting", httphook.ID(r))
	if inStock(r.Context()) {
		fmt.Println("booked", httphook.ID(r))
		w.WriteHeader(http.StatusCreated)
	}
}

// ship writes no status. It looks at the stock only after its work is done.
func ship(w http.ResponseWriter, r *http.Request) {
	if err := send(r.Context(), Customer{}, httphook.ID(r)); err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	fmt.Println("waiting", httphook.ID(r))
	inStock(r.Context())
}

//profiler:step notify producer
func notify(o Order) { fmt.Println("notified", o.ID) }

// announce is like ship, but its producer takes no context.
func announce(_ http.ResponseWriter, r *http.Request) {
	notify(Order{ID: httphook.ID(r)})
	fmt.Println("waiting", httphook.ID(r))
	inStock(r.Context())
}

func main() {
	plugins := world.Must(profiler.Open("failover", profiler.PluginConfig{}))
	p := world.Must(profiler.New(profiler.Config{Plugins: plugins}))
	go p.Run(context.Background())
	http.Handle("/bookings", httphook.Handler(p.Workflow("bookings", profiler.Once()), nil, http.HandlerFunc(book)))
	http.Handle("/shipments", httphook.Handler(p.Workflow("shipments", profiler.Once()), nil, http.HandlerFunc(ship)))
	http.Handle("/notices", httphook.Handler(p.Workflow("notices", profiler.Once()), nil, http.HandlerFunc(announce)))
	http.HandleFunc("/orders/{id}/{buyer}", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, handle(r.Context(), Order{r.PathValue("id"), Customer{r.PathValue("buyer")}}))
	})
	world.Serve(http.DefaultServeMux)
}
