package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"sync"

	"github.com/interlok-ha/interlok-ha/profiler"
)

var fullCache = flag.Bool("full-cache", false, "fill a cache that memory limits, in place of playing a history")

const (
	// invoices is about one and a half times as many as the smallest cache can remember.
	invoices = 5000
	// newestInvoices is how many of them every release has to remember.
	newestInvoices = 500
	// abandonedInvoices is how many further ones stay in flight. Their errors must not displace done ids.
	abandonedInvoices = 400
	workers           = 30
)

// playFullCache fills the cache in the first term, with messages that fail before they succeed. In the second term it
// sends the newest of them again.
func playFullCache(ctx context.Context, p *profiler.Profiler) {
	billing := p.Workflow("invoices")
	if *termNumber == 1 {
		forInvoices(invoices-abandonedInvoices, func(id string) { abandon(ctx, billing, "x"+id) })
		forInvoices(0, func(id string) { bill(ctx, billing, id) })
		fmt.Printf("the cache remembers %d ids\n", listMessages("state=done&limit=1").Matches)
		fmt.Println("please kill")
	} else {
		forInvoices(invoices-newestInvoices, func(id string) {
			err := billing.Deliver(ctx, id, func(context.Context) error { return errDown })
			if err != nil {
				fmt.Printf("%.12s is not remembered: %s\n", id, describe(err))
			}
		})
		fmt.Println("please finish")
	}
	<-ctx.Done()
}

// forInvoices calls send in parallel for the invoices from first on. Their ids are long, so that few fill the cache.
func forInvoices(first int, send func(id string)) {
	ids := make(chan string)
	var senders sync.WaitGroup
	for range workers {
		senders.Go(func() {
			for id := range ids {
				send(id)
			}
		})
	}

	for n := first; n < invoices; n++ {
		ids <- fmt.Sprintf("invoice-%04d%s", n, strings.Repeat(".", 680))
	}
	close(ids)
	senders.Wait()
}

// abandon delivers an invoice once, and its receiver fails with a long error.
func abandon(ctx context.Context, billing *profiler.Step, id string) {
	refuse := func(context.Context, string) (bool, error) { return false, errors.New(strings.Repeat("closed ", 60)) }
	_ = billing.Deliver(ctx, id, func(ctx context.Context) error {
		_, err := profiler.Effect(ctx, "mail", "", refuse)
		return err
	})
}

// bill delivers an invoice until it is done. Its receiver fails a drawn number of times, with errors of drawn lengths.
func bill(ctx context.Context, billing *profiler.Step, id string) {
	luck := diceFor(*seed, id)
	failures := luck.IntN(4)
	mail := func(context.Context, string) (bool, error) {
		if failures == 0 {
			return true, nil
		}
		failures--
		return false, errors.New(strings.Repeat("too many requests ", 1+luck.IntN(30)))
	}
	handle := func(ctx context.Context) error {
		_, err := profiler.Effect(ctx, "mail", "", mail)
		return err
	}

	var err error
	for range failures + 1 {
		err = billing.Deliver(ctx, id, handle)
	}
	if err != nil {
		fmt.Printf("%.12s is not done: %v\n", id, err)
	}
}
