// Command webhook answers a call at once, and does its work in a durable workflow. Its argument is HOST:PORT.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"github.com/interlok-ha/interlok-ha/flow"
)

var events = flow.Define("events", func(ctx context.Context, event json.RawMessage) (int, error) {
	deploy := func(ctx context.Context) (int, error) { return fmt.Printf("%s %s\n", flow.Key(ctx), event) }
	return flow.Step(ctx, "deploy", deploy)
})

// receive answers once the event is committed under its id. A real one checks the sender's signature first.
func receive(w http.ResponseWriter, r *http.Request) {
	id := r.Header.Get("X-GitHub-Delivery")
	if id == "" {
		http.Error(w, "the header X-GitHub-Delivery is missing", http.StatusBadRequest)
		return
	}

	var event json.RawMessage // A body above 256 KiB is refused. To keep it, store it elsewhere, and pass its location.
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 256<<10)).Decode(&event); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	// The sender's id identifies the event, so a redelivery counts as a duplicate even if its body has changed.
	if err := events.Start(r.Context(), id, event); err != nil && !errors.Is(err, flow.ErrDiffers) {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.WriteHeader(http.StatusAccepted)
}

func main() {
	go func() { log.Fatal(http.ListenAndServe(os.Args[1], http.HandlerFunc(receive))) }()
	ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	if err := flow.Run(ctx, events); err != nil {
		log.Fatal(err)
	}
}
