package messages

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func wantPart(t *testing.T, got any, part string) {
	t.Helper()
	if text := fmt.Sprintf("%+v", got); !strings.Contains(text, part) {
		t.Errorf("got %s, want it to contain %s", text, part)
	}
}

func TestOwedUndoIsShownAndNeverDropped(t *testing.T) {
	m := newMaster(t)
	_ = m.profiler.Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) error {
		return errors.Join(
			profiler.Undo(ctx, "restock", "", func(context.Context, string) error { return nil }),
			profiler.Undo(ctx, "refund", "", func(context.Context, string) error { return io.EOF }))
	})
	new(Sweeper).Sweep(t.Context(), m.API)
	wantPart(t, m.listed(admin.MessageInFlight), "[o-17]")
	wantPart(t, m.listed(delivery.StateUnfinished), "[o-17]")

	d, err := m.Show(t.Context(), admin.MessageRef{ID: "o-17"}, false)
	m.must(err)
	wantPart(t, d.Now, `owes the undo "refund"`)
	wantPart(t, d.Effects, "State:completed Undo:true")
	if text := fmt.Sprintf("%+v", d); strings.Contains(text, "(undo)") {
		t.Errorf("the stored name of an undo is shown in %s", text)
	}

	m.clockOffset = 2 * stuck.StallTime
	wantPart(t, m.sweep().Problems, `has the unfinished undo "refund"`)
}

func TestLooseEndsLastUntilTheyAreRetriedOrAcknowledged(t *testing.T) {
	m := newMaster(t)
	m.cfg.Ledger = m.cfg.Mirror.Deliveries().(ledger.Keeper).Ledger()
	orders := m.profiler.Workflow("orders")
	for _, id := range []string{"o-1", "o-2"} {
		_ = orders.Deliver(t.Context(), id, func(ctx context.Context) error {
			_, _ = profiler.Effect(ctx, "charge", "", func(context.Context, string) (int, error) { return 1, nil })
			return io.EOF
		})
		_ = orders.Deliver(t.Context(), id, func(context.Context) error { return profiler.Permanent(io.EOF) })
	}
	inThisTermAndTheNext := func(advice, listed string) {
		t.Helper()
		m.must(m.commitChange(t.Context()))
		for range 2 {
			wantPart(t, m.LooseEnds().Advice, advice)
			wantPart(t, m.listed(delivery.StateUnfinished), listed)
			m.cfg.Ledger.Open()
			m.FindLooseEnds(t.Context())
		}
	}
	inThisTermAndTheNext("(1 of 2 such messages)", "[o-1 o-2]")
	m.must(m.cfg.Ledger.Retry("o-1"))
	inThisTermAndTheNext(`"o-2" of the workflow "orders" has ended, but its step "charge"`, "[o-2]")
	m.Acknowledge()
	inThisTermAndTheNext("[]", "[]")
}
