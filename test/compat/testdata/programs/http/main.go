// This is the HTTP server from docs/hooks.md.
package main

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/shop"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

func main() {
	p := world.Must(profiler.Connect(context.Background()))
	http.HandleFunc("POST /orders", func(w http.ResponseWriter, r *http.Request) {
		order, _ := io.ReadAll(r.Body)
		switch receipt, err := shop.Fulfil(r.Context(), order); {
		case err == nil:
			w.WriteHeader(http.StatusCreated)
			fmt.Fprintln(w, receipt)
		case profiler.IsPermanent(err):
			http.Error(w, err.Error(), http.StatusBadRequest)
		default:
			http.Error(w, err.Error(), http.StatusBadGateway)
		}
	})
	account := func(r *http.Request) string { return r.Header.Get("Account") }
	once := httphook.Middleware(p.Workflow("orders"), httphook.Options{Caller: account})
	world.Serve(once(http.DefaultServeMux))
}
