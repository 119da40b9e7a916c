package messages

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestSearchAmongPlainMessagesEqualsAFullScan(t *testing.T) {
	m := newMaster(t)
	for n := range 20 {
		m.order(fmt.Sprint("Plain-", n), nil)
	}
	long := strings.Repeat("A/", 200) // The id has only a hash of this idempotency key.
	m.order(delivery.EscapeKey(long)+"@1f", nil)
	m.order("q3%2FT+w==@1f", nil)
	m.order("refunded", profiler.Permanent(errors.New("Declined")))
	m.order("retried", errors.New("connection refused"))
	m.order("retried", nil)
	m.start("payroll", "march")
	m.must(m.profiler.Workflow("returns").Deliver(t.Context(), "labelled", func(ctx context.Context) error {
		profiler.Label(ctx, "customer", "K-7")
		return nil
	}))

	for _, text := range []string{
		"plain-1", "ORDERS", "returns", "q3/T+w==", "declined", "refused", "ref", "payroll", "k-7", "customer=k-7",
		long, record.Key("orders", "Plain-3", "", "ship", ""),
	} {
		for _, a := range m.both() {
			q := admin.MessageQuery{Search: text, Deep: true, InLabels: true, Limit: 100}
			var scanned []admin.Message
			a.Walk(t.Context(), q, func(d admin.Message) bool {
				scanned = append(scanned, d)
				return true
			})

			got := slices.Sorted(slices.Values(keysOf(a.List(t.Context(), q).Messages)))
			want := slices.Sorted(slices.Values(keysOf(scanned)))
			if len(want) == 0 || !slices.Equal(got, want) {
				t.Errorf("the search for %s lists %q, want %q and at least one", text, got, want)
			}
		}
	}
}
