package httphook_test

import (
	"context"
	"log"
	"net/http"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
)

// A caller that repeats an order with the same Idempotency-Key is charged once, and gets the same receipt.
func Example() {
	p, err := profiler.Connect(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("POST /orders", func(w http.ResponseWriter, r *http.Request) {
		receipt, err := profiler.Effect(r.Context(), "charge", "", func(_ context.Context, key string) (string, error) {
			return "receipt-" + key, nil // pass the key to the bank
		})
		if err != nil {
			http.Error(w, "the bank has not answered", http.StatusBadGateway)
			return
		}
		w.Header().Set("Location", "/receipts/"+receipt)
		w.WriteHeader(http.StatusCreated)
	})
	account := func(r *http.Request) string { return r.Header.Get("Account") } // set by the proxy that authenticates
	once := httphook.Middleware(p.Workflow("orders"), httphook.Options{Caller: account})
	log.Fatal(http.ListenAndServe(":8080", once(http.DefaultServeMux)))
}
