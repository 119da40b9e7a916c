// Command shop is the README's example. It charges and ships each order once, however often the caller repeats its
// request. Its argument is HOST:PORT:
//
//	interlok-ha dev -- ./shop 127.0.0.1:8080
//	curl -H Account:ann -H Idempotency-Key:o-17 -d kettle 127.0.0.1:8080
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"net/http"
	"os"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
)

func main() {
	p, err := profiler.Connect(context.Background())
	if err != nil {
		log.Fatal(err)
	}

	once := httphook.Middleware(p.Workflow("orders"), httphook.Options{Caller: account})
	http.Handle("POST /", once(http.HandlerFunc(order)))
	log.Fatal(http.ListenAndServe(os.Args[1], nil))
}

func order(w http.ResponseWriter, r *http.Request) {
	receipt, err := profiler.Effect(r.Context(), "charge", "", charge)
	if err == nil {
		_, err = profiler.Effect(r.Context(), "ship", "", ship)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	fmt.Fprintln(w, receipt)
}

// account returns who has sent a request, so that nobody gets another caller's receipt. A real service returns what
// its authentication has found.
func account(r *http.Request) string { return r.Header.Get("Account") }

// charge stands for the call to your bank. Pass the bank ctx and the idempotency key.
func charge(ctx context.Context, key string) (string, error) {
	log.Println("charging", profiler.ID(ctx), "with the key", key)
	return "receipt-" + rand.Text(), nil
}

// ship stands for the call to your carrier.
func ship(ctx context.Context, key string) (any, error) {
	log.Println("shipping", profiler.ID(ctx), "with the key", key)
	return nil, nil
}
