package profiler_test

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// The tests in this file use the numbers of the manual, and not the constants of the code.

func TestIDsAndNamesMayHaveExactlyTheirLimit(t *testing.T) {
	deliver := func(workflow, id string, handler func(context.Context) error) error {
		return inMemory().Workflow(workflow).Deliver(t.Context(), id, handler)
	}
	callEffect := func(name, id string) error {
		return deliver("orders", "o-17", func(ctx context.Context) error { return effect(ctx, name, id, succeed) })
	}
	callEach := func(name string) error {
		oneItem := func(yield func(int, error) bool) { yield(1, nil) }
		return deliver("orders", "o-17", func(ctx context.Context) error {
			return profiler.Each(ctx, name, oneItem, 1, func(context.Context, string, int) error { return nil })
		})
	}

	for _, c := range []struct {
		what  string
		limit int
		use   func(text string) error
	}{
		{"a message's id", 700, func(id string) error { return deliver("orders", id, succeed) }},
		{"a workflow's name", 200, func(name string) error { return deliver(name, "o-17", succeed) }},
		{"an effect's name", 200, func(name string) error { return callEffect(name, "") }},
		{"an effect's id", 200, func(id string) error { return callEffect("ship", id) }},
		{"the name of Each", 200, callEach},
	} {
		t.Run(c.what, func(t *testing.T) {
			if err := c.use(strings.Repeat("x", c.limit)); err != nil {
				t.Errorf("error with %d bytes = %v, want nil", c.limit, err)
			}
			wantText(t, c.use(strings.Repeat("x", c.limit+1)), strconv.Itoa(c.limit)+" bytes")
		})
	}
}

func TestResultsOfExactly64KiBAreStored(t *testing.T) {
	for jsonSize, want := range map[int]string{64 << 10: errClosed.Error(), 64<<10 + 1: "not stored"} {
		calls := 0
		render := func(context.Context, string) (string, error) {
			calls++
			return strings.Repeat("x", jsonSize-len(`""`)), nil
		}
		renderAndFail := func(ctx context.Context) error {
			_, err := profiler.Effect(ctx, "render", "", render)
			return errors.Join(err, errClosed)
		}

		orders := inMemory().Workflow("orders")
		wantText(t, orders.Deliver(t.Context(), "o-17", renderAndFail), want)
		wantText(t, orders.Deliver(t.Context(), "o-17", renderAndFail), want)

		if calls != 1 {
			t.Errorf("calls of an effect whose result has %d bytes = %d, want 1", jsonSize, calls)
		}
	}
}

func TestMessageMayHaveExactly1000Undos(t *testing.T) {
	system.Bulky(t)
	refunds := 0
	refund := func(context.Context, string) error {
		refunds++
		return nil
	}

	err := inMemory().Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) error {
		for i := range 1000 {
			if err := profiler.Undo(ctx, "refund", strconv.Itoa(i), refund); err != nil {
				return err
			}
		}
		return profiler.Undo(ctx, "refund", "one too many", refund)
	})

	wantText(t, err, "a message can have 1000")
	if refunds != 1000 {
		t.Errorf("refunds = %d, want 1000", refunds)
	}
}

func TestExactlyTheLast1000FailuresWithoutAnEffectAreKept(t *testing.T) {
	cluster := new(memory.Cluster)
	p, _ := masterOf(cluster, false)
	orders := p.Workflow("orders")

	for i := range 1001 {
		err := orders.Deliver(t.Context(), "o-"+strconv.Itoa(i), func(context.Context) error { return errClosed })
		wantText(t, err, errClosed.Error())
	}

	kept := map[string]bool{}
	for _, r := range cluster.Records() {
		kept[r.Key] = true
	}
	if len(kept) != 1000 || kept["o-0"] {
		t.Errorf("%d records are kept, and the oldest is among them = %v, want 1000 and false", len(kept), kept["o-0"])
	}
}
