package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

var outage = flag.Bool("outage", false, "let many messages fail, and select them, in place of playing a history")

const (
	// failedInvoices take a few per cent of the smallest cache that a package configures.
	failedInvoices = 900
	refusals       = "contract_expired address_unknown"
)

// playOutage lets messages fail in the first term. In the second term it prints what an operator's filters select.
func playOutage(ctx context.Context, p *profiler.Profiler) {
	client := admin.NewClient(*socket)
	if *termNumber == 1 {
		billing := p.Workflow("invoices")
		forInvoices(invoices-failedInvoices, func(id string) { failInvoice(ctx, billing, client, id) })
		fmt.Println("the invoices have failed\nplease stop")
	} else {
		printFilters(ctx, client)
		fmt.Println("please finish")
	}
	<-ctx.Done()
}

// failInvoice delivers an invoice whose handler hides the error of its effect, as one for HTTP does. An operator
// cancels some of the invoices.
func failInvoice(ctx context.Context, billing *profiler.Step, client *admin.Client, id string) {
	luck := diceFor(*seed, id)
	refuse := func(context.Context, string) (bool, error) { return false, errors.New(luck.pick(refusals)) }
	for range 1 + luck.IntN(2) {
		_ = billing.Deliver(ctx, id, func(ctx context.Context) error {
			_, _ = profiler.Effect(ctx, "mail", "", refuse)
			return errDown
		})
	}

	if luck.oneIn(10) {
		world.Must(client.CancelMessage(ctx, admin.MessageRef{ID: id}, 0))
	}
}

// printFilters prints how many messages each filter selects after `acknowledge`. Each filter is a story.
func printFilters(ctx context.Context, client *admin.Client) {
	show := func(filter string, n int) { fmt.Printf("%d %s\t%[2]s selects %d\n", *seed, filter, n) }
	count := func(query ...any) int { return listMessages("limit=1&" + fmt.Sprint(query...)).Matches }

	// All messages are older than this term, and a write of acknowledge would be clearly newer.
	began := time.Now()
	time.Sleep(poll)
	world.Must(client.Acknowledge(ctx))
	show("--older-than", count("olderMs=", time.Since(began).Milliseconds()))
	show("--newer-than", count("newerMs=", time.Since(began).Milliseconds()))

	for _, text := range strings.Fields(refusals) {
		show("--search "+text, count("deep=true&search=", text))
	}

	done := world.Must(client.CacheList(ctx, admin.DefaultCache, admin.CacheQuery{State: "done"}))
	show("cache ls --state done", len(done.Entries))
}
