//go:build linux

package hook

import (
	"errors"
	"net/http"
	"strings"
	"testing"
)

// These tests pin down in what woven steps differ from wrapped ones, although one tracker serves both.

func TestWovenWorkflowWaitsForNoAnswer(t *testing.T) {
	ended := make(chan struct{})
	s := use(t, func(n int, w http.ResponseWriter) { <-ended; ok(n, w) })
	_, order := New(Workflow, "orders", false).Begin(t.Context(), id("o-1"))
	order.End(nil)
	close(ended)
	if got, want := s.sent("orders"), "o-1 started, o-1 completed"; got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestEachRunOfAWovenServiceIsReported(t *testing.T) {
	s := use(t, ok)
	ctx, order := New(Workflow, "orders", false).Begin(t.Context(), id("o-1"))
	pack := New(Service, "pack", false)
	_, first := pack.Begin(ctx, nil)
	_, second := pack.Begin(ctx, nil)
	first.End(nil)
	second.End(nil)
	order.End(nil)
	if got, want := s.sent("pack"), "o-1 started, o-1 started, o-1 completed, o-1 completed"; got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestWorkflowThatOutlivesItsCallerKeepsTheMessageOpen(t *testing.T) {
	s := use(t, ok)
	ctx, order := New(Workflow, "orders", false).Begin(t.Context(), id("o-1"))
	_, payment := New(Workflow, "payments", false).Begin(ctx, nil)
	order.End(nil)
	if got := s.sent("orders"); got != "o-1 started" {
		t.Errorf("while the payment runs: %s", got)
	}
	payment.End(nil)
	if got := s.sent("orders"); got != "o-1 started, o-1 completed" {
		t.Errorf("after the payment: %s", got)
	}
}

func TestCallerFailsItsMessageAlthoughTheCalleeGotNoContext(t *testing.T) {
	orders, payments, failure := New(Workflow, "orders", false), New(Workflow, "payments", false), errors.New("no")
	for name, pay := range map[string]func() *Span{
		"none":    func() *Span { _, sp := payments.Begin(nil, id("o-1")); return sp }, //nolint:staticcheck // as woven
		"another": func() *Span { _, sp := payments.Begin(t.Context(), id("o-1")); return sp },
	} {
		s := use(t, ok)
		_, order := orders.Begin(t.Context(), id("o-1"))
		pay().End(nil)
		order.End(&failure)
		if got, want := s.sent(`\w+`), "o-1 started, o-1 started, o-1 completed, o-1 failed"; got != want {
			t.Errorf("%s: got %s\nwant %s", name, got, want)
		}
	}
}

func TestWovenProducerCompletesItsArgumentOnlyAsAParcel(t *testing.T) {
	s := use(t, ok)
	ctx, order := New(Workflow, "orders", false).Begin(t.Context(), id("o-1"))
	_, parcel := New(Producer, "ship", true).Begin(ctx, id("p-1"))
	parcel.End(nil)
	order.End(nil)
	s.sent("orders")
	_, end, _ := strings.Cut(strings.Join(s.seen(), ""), `{"id":"p-1"`)
	if end, _, _ = strings.Cut(end, "}"); !strings.Contains(end, `"instance":"(parcel)"`) {
		t.Errorf("the end of the parcel has the fields %s", end)
	}
}
