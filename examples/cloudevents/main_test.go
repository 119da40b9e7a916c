package main

import (
	"context"
	"log"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/cloudevents/sdk-go/v2/binding"
	"github.com/cloudevents/sdk-go/v2/client"
	"github.com/cloudevents/sdk-go/v2/event"
	"github.com/cloudevents/sdk-go/v2/protocol"
	cehttp "github.com/cloudevents/sdk-go/v2/protocol/http"

	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// invoiceFor starts a receiver, sends it one order, and returns the id of the response event, or "".
func invoiceFor(ctx context.Context, t *testing.T, id string, respond any, options ...cehttp.Option) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	options = append(options, cehttp.WithListener(listener), cehttp.WithTarget("http://"+listener.Addr().String()),
		cehttp.WithClient(http.Client{Transport: &http.Transport{DisableKeepAlives: true}}))
	c, err := client.NewHTTP(options...)
	if err != nil {
		t.Fatal(err)
	}

	var receiving sync.WaitGroup
	defer receiving.Wait()
	running, stop := context.WithCancel(t.Context())
	defer stop()
	receiving.Go(func() { _ = c.StartReceiver(running, respond) })

	order := event.New()
	order.SetID(id)
	order.SetSource("web")
	order.SetType("order")
	invoice, result := c.Request(ctx, order)
	if !protocol.IsACK(result) {
		t.Fatalf("result = %v, want an ACK", result)
	}
	if invoice == nil {
		return ""
	}
	return invoice.ID()
}

func TestRecipeRepeatsTheResponseEventAfterATakeover(t *testing.T) {
	for _, ctx := range []context.Context{t.Context(), binding.WithForceStructured(t.Context())} {
		p, takeover := profilertest.New(t)
		first := invoiceFor(ctx, t, "o-17", bill, once(p.Workflow("orders")))

		next := once(takeover().Workflow("orders"))
		if again := invoiceFor(ctx, t, "o-17", bill, next); first == "" || again != first {
			t.Errorf("invoices = %q, then %q, want the same one twice", first, again)
		}
		if other := invoiceFor(ctx, t, "o-18", bill, next); other == first {
			t.Errorf("invoice of another order = %q, want a new one", other)
		}
	}
}

func TestRecipeIsRehearsedWithoutAWarning(t *testing.T) {
	var logged strings.Builder
	former := log.Writer()
	defer log.SetOutput(former)
	log.SetOutput(&logged)

	invoiceFor(t.Context(), t, "o-17", bill, once(profilertest.Rehearse(t).Workflow("orders")))

	log.SetOutput(former) // The logger's mutex orders the receiver's writes before the read below.
	if got := logged.String(); !strings.Contains(got, "begins again") || strings.Contains(got, "WARN") {
		t.Errorf("log = %q, want restarts and no warning", got)
	}
}

// The program's documentation warns of this.
func TestDeliverByHandLosesTheResponseEvent(t *testing.T) {
	p, _ := profilertest.New(t)
	respond := func(ctx context.Context, order event.Event) (invoice *event.Event, result protocol.Result) {
		result = p.Workflow("orders").Deliver(ctx, order.ID(), func(ctx context.Context) (err error) {
			invoice, err = bill(ctx, order)
			return err
		})
		return invoice, result
	}

	first := invoiceFor(t.Context(), t, "o-17", respond)
	if again := invoiceFor(t.Context(), t, "o-17", respond); first == "" || again != "" {
		t.Errorf("invoices = %q, then %q, want only the first", first, again)
	}
}
