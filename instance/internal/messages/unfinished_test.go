package messages

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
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

func TestAdoptedMessageIsInDoubtOnceItsDivergedValueIsEvicted(t *testing.T) {
	t.Parallel()
	m := newMaster(t, func(cfg *cache.Config) { cfg.MaxBytes = 16 << 20 })
	m.reportStep(admin.Step{
		ID: "model", Kind: admin.StepWorkflow, Step: "orders", Phase: admin.StepStarted,
		Payload: strings.Repeat("x", 200_000),
	})
	begun, _ := m.entries.Message("model")

	// The other master begins so many messages that two copies of each do not fit. None has begun to publish.
	const count = 20
	other := m.slave.cfg.Cache
	m.must(other.Promote(cache.Reign{Epoch: 2, Instance: other.Instance()}))
	for i := range count {
		_, err := m.slave.entries.Write(t.Context(), fmt.Sprint("o-", i), begun.Value, true)
		m.must(err)
	}
	m.lead(3)
	for len(m.entries.Orphans()) < count { // The slave offers them in the background.
		runtime.Gosched()
	}

	emptied := 0
	for i := range count {
		id := fmt.Sprint("o-", i)
		diverged := m.entries.OrphansOf(id)
		adopted, ok := m.entries.Message(id)
		if !ok || len(diverged) != 1 {
			t.Fatalf("%s is adopted: %t, and has %d diverged entries, want true and 1", id, ok, len(diverged))
		}

		isEmptied := len(diverged[0].Value) == 0
		if isEmptied {
			emptied++
		}
		if got := m.isInDoubt(&adopted); got != isEmptied {
			t.Errorf("%s is in doubt: %t, and its diverged entry has %d bytes", id, got, len(diverged[0].Value))
		}
	}
	if emptied == 0 || emptied == count {
		t.Errorf("%d of %d diverged entries are emptied, want only some", emptied, count)
	}
}
