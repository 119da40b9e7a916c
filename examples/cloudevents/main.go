// This program receives CloudEvents over HTTP, on port 8080. After a takeover it skips the effects that have completed,
// and it answers a repeated event with the first response event. Run it as the command of an instance.
//
// With another protocol of CloudEvents, call Deliver in the handler, and send any output inside an effect. A repeated
// delivery skips the function, so a response event that is built there would be lost.
package main

import (
	"context"
	"crypto/rand"
	"log"
	"net/http"
	"time"

	"github.com/cloudevents/sdk-go/v2/client"
	"github.com/cloudevents/sdk-go/v2/event"
	"github.com/cloudevents/sdk-go/v2/protocol"
	cehttp "github.com/cloudevents/sdk-go/v2/protocol/http"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
)

// once makes an HTTP receiver process each event once, and answer a repetition with the first response event.
func once(workflow *profiler.Step) cehttp.Option {
	return cehttp.WithMiddleware(httphook.Middleware(workflow, httphook.Options{
		Caller: func(*http.Request) string { return "broker" }, // Use what your authentication has found.
		Key: func(r *http.Request) string {
			e, err := cehttp.NewEventFromHTTPRequest(r)
			if err != nil || e.ID() == "" {
				return ""
			}
			return e.Source() + "|" + e.ID() // An id is unique only within its source.
		},
		Wait: time.Minute, // The SDK's sender does not retry the 409 for an event that is in progress.
	}))
}

// bill charges an order, and responds with its invoice.
func bill(ctx context.Context, _ event.Event) (*event.Event, protocol.Result) {
	receipt, err := profiler.Effect(ctx, "charge", "", func(context.Context, string) (string, error) {
		return rand.Text(), nil // Call the bank here, with the context and the key.
	})
	if profiler.IsPermanent(err) {
		return nil, cehttp.NewResult(http.StatusBadRequest, "%w", err)
	}
	if err != nil {
		return nil, cehttp.NewResult(http.StatusServiceUnavailable, "%w", err) // The SDK does not retry a 500.
	}

	// The SDK would give the invoice another time in each run of the handler.
	date, err := profiler.Effect(ctx, "date", "", func(context.Context, string) (time.Time, error) {
		return time.Now(), nil
	})
	if err != nil {
		return nil, cehttp.NewResult(http.StatusServiceUnavailable, "%w", err)
	}

	invoice := event.New()
	invoice.SetID(receipt)
	invoice.SetTime(date)
	invoice.SetSource("shop")
	invoice.SetType("invoice")
	return &invoice, nil
}

func main() {
	ctx := context.Background()
	p, err := profiler.Connect(ctx)
	if err != nil {
		log.Fatal(err)
	}

	receiver, err := client.NewHTTP(once(p.Workflow("orders")))
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(receiver.StartReceiver(ctx, bill))
}
