package adapters

import (
	"context"
	"crypto/rand"
	"io"
	"net/http"
	"os"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/profiler/natshook"
)

// This file has the services that use Step.Deliver, as the guide to hooks prints them.

// fulfil charges an order and ships it. Each charge has a new receipt, so the carrier gets another id for a repeated
// parcel if its key has changed, or if the charge was repeated too.
func fulfil(ctx context.Context, order string) (receipt string, _ error) {
	receipt, err := profiler.Effect(ctx, "charge", "", func(context.Context, string) (string, error) {
		return rand.Text(), nil
	})
	if err != nil {
		return "", err
	}
	return profiler.Effect(ctx, "ship", "", func(ctx context.Context, key string) (string, error) {
		return receipt, post(ctx, os.Getenv("CARRIER_URL"), order+"@"+key+" for "+receipt, order)
	})
}

func serveHTTP(ctx context.Context, p *profiler.Profiler) {
	account := func(r *http.Request) string { return r.Header.Get("Account") }
	once := httphook.Middleware(p.Workflow("orders"), httphook.Options{Caller: account})
	serveUntil(ctx, listen(ctx), once(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		receipt, err := fulfil(r.Context(), string(must(io.ReadAll(r.Body))))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		w.WriteHeader(http.StatusCreated)
		_, _ = io.WriteString(w, receipt)
	})))
}

func consumeNATS(ctx context.Context, p *profiler.Profiler) {
	js := must(jetstream.New(must(nats.Connect(os.Getenv("NATS_URL"), nats.MaxReconnects(-1)))))
	handle := func(ctx context.Context, m jetstream.Msg) error {
		_, err := fulfil(ctx, string(m.Data()))
		return err
	}
	shop := jetstream.ConsumerConfig{Durable: "shop"}
	must(0, natshook.Consume(ctx, p.Workflow("orders"), natshook.Options{}, handle, js, "orders", shop))
}
