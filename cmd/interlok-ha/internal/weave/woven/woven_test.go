package woven

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// call does what the inserted code does around the body of a function.
func call(ctx context.Context, s *Step, body func(context.Context)) (err error) {
	ctx, span, err := s.Begin(ctx, nil)
	if err != nil {
		return err
	}
	defer span.End(&err)

	body(ctx)
	return nil
}

func TestProducerInsideDeliverNeedsAnEffect(t *testing.T) {
	p, _ := profilertest.New(t)
	mail, mails := New("producer", "mail", ""), 0
	send := func(ctx context.Context) error { return call(ctx, mail, func(context.Context) { mails++ }) }

	err := p.Workflow("orders").Deliver(t.Context(), "o-1", send)
	if err == nil || !strings.Contains(err.Error(), "Effect") || mails != 0 {
		t.Errorf("outside an effect: %d mails and the error %v, want none, and an error about Effect", mails, err)
	}

	err = p.Workflow("orders").Deliver(t.Context(), "o-2", func(ctx context.Context) error {
		_ = send(ctx)
		return nil
	})
	if err == nil {
		t.Error("a handler that ignores the refusal has completed its message without the mail")
	}

	err = p.Workflow("orders").Deliver(t.Context(), "o-3", func(ctx context.Context) error {
		_, err := profiler.Effect(ctx, "notify", "", func(ctx context.Context, _ string) (bool, error) {
			return true, send(ctx)
		})
		return err
	})
	if err != nil || mails != 1 {
		t.Errorf("inside an effect: %d mails and the error %v, want 1 mail", mails, err)
	}
}

func TestDeposedMasterRunsOnlyServices(t *testing.T) {
	p, takeover := profilertest.New(t)
	ctx, order, _ := p.Workflow("orders", profiler.Again()).Begin(t.Context(), "o-1")
	defer order.End(nil)
	takeover()

	for kind, want := range map[string]bool{"service": true, "producer": false} {
		ran := false
		err := call(ctx, New(kind, "step", ""), func(context.Context) { ran = true })
		if ran != want || (err == nil) != want {
			t.Errorf("the %s has run: %t, with the error %v; want %t", kind, ran, err, want)
		}
	}
}

func TestUnusableIDIsEmpty(t *testing.T) {
	var message *struct{ ID string }
	for name, id := range map[string]func() string{
		"a nil message": func() string { return message.ID },
		"too long":      func() string { return strings.Repeat("x", maxID+1) },
		"not UTF-8":     func() string { return "\xff" },
		"the number 0":  func() string { return Number(uint8(0)) },
	} {
		if got := readID(id); got != "" {
			t.Errorf("%s: the id is %.20q, want none", name, got)
		}
	}

	if got := readID(func() string { return Number(time.Duration(-17)) }); got != "-17" {
		t.Errorf("the id is %q, want -17", got)
	}
}
