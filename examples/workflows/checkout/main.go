// Command checkout ships an order once a webhook reports its payment. Its argument is HOST:PORT.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"github.com/interlok-ha/interlok-ha/flow"
)

const paid = flow.Signal[bool]("paid")

var checkout = flow.Define("checkout", func(ctx context.Context, item string) (string, error) {
	if _, err := do(ctx, "bill "+item); err != nil {
		return "", err
	}
	if _, err := paid.Receive(ctx, flow.Forever); err != nil {
		return "", err
	}
	return do(ctx, "ship "+item)
})

func do(ctx context.Context, what string) (string, error) {
	return flow.Step(ctx, what, func(ctx context.Context) (string, error) {
		_, err := fmt.Println(flow.Key(ctx), what)
		return what, err
	})
}

// webhook serves POST /ID. It could run on any instance.
func webhook(w http.ResponseWriter, r *http.Request) {
	if err := paid.Send(r.Context(), checkout, r.URL.Path[1:], "webhook", true); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

func main() {
	if err := checkout.Submit(context.Background(), "1", "book"); err != nil {
		log.Fatal(err)
	}
	go func() { log.Fatal(http.ListenAndServe(os.Args[1], http.HandlerFunc(webhook))) }()

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	err := flow.Run(ctx, checkout)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}
