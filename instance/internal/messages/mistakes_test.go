package messages

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// deliverRequest delivers a message as httphook.Middleware does.
func (m *master) deliverRequest(id string, handle func(context.Context) error) {
	ctx := delivery.WithExchange(m.t.Context(), &delivery.Exchange{Fingerprint: "fp"})
	_ = m.profiler.Workflow("orders").Deliver(ctx, id, handle) // the tests read the outcome from the record
}

func TestUnstoredResultIsAProblem(t *testing.T) {
	m := newMaster(t)
	m.deliver("day.csv", func(ctx context.Context) error {
		list := func(context.Context, string) (string, error) { return strings.Repeat("x", ledger.MaxResults), nil }
		_, err := profiler.Effect(ctx, "list", "", list)
		return err
	})

	m.takeOver(2)
	wantOrder(t, fmt.Sprint(m.sweep().Problems), "in-flight", `"day.csv"`, "cannot be stored", "messages retry")
}

func TestMissingInnerMessageIsAProblemThatNamesBoth(t *testing.T) {
	m := newMaster(t)
	m.deliverRequest("batch-1", func(ctx context.Context) error {
		_ = m.profiler.Workflow("rows").Deliver(ctx, "row-7", func(context.Context) error { return io.EOF })
		return nil
	})

	m.takeOver(2)
	wantOrder(t, fmt.Sprint(m.sweep().Problems), "in-flight", `"batch-1"`, `"row-7"`, "messages retry")
}

func TestRequestWithoutAStatusIsOfferedNoUndo(t *testing.T) {
	m := newMaster(t)
	m.deliverRequest("push", func(ctx context.Context) error {
		m.must(m.effect(ctx, "post", nil))
		return errors.New(codec.Word(record.NoStatus, ""))
	})

	for _, m.clockOffset = range []time.Duration{2 * stuck.StallTime, stuck.LeftoverTime + time.Hour, 0} {
		if m.clockOffset == 0 { // the request has been given up, and the next master finds it
			m.takeOver(2)
		}
		text := m.advice()
		if !strings.Contains(text, "WriteHeader") || strings.Contains(text, "undo") {
			t.Errorf("after %v the advice is %s, want WriteHeader and no undo", m.clockOffset, text)
		}
	}
	m.expectListed(delivery.StateUnfinished, "push")
}

// Echo writes the error of a handler only after the middleware has returned.
func TestFailedRequestWithoutAStatusIsHalfDone(t *testing.T) {
	m := newMaster(t)
	m.deliverRequest("order", func(ctx context.Context) error {
		m.must(m.effect(ctx, "charge", nil))
		_ = m.effect(ctx, "ship", io.EOF)
		return errors.New(codec.Word(record.NoStatus, ""))
	})

	m.clockOffset = 2 * stuck.StallTime
	wantOrder(t, m.advice(), `"order"`, "half done")
}

func TestInvalidIDGetsAdvice(t *testing.T) {
	m := newMaster(t)
	for id, cause := range map[string]string{
		"":                       "is empty",
		"M\xe4rz.csv":            `"M\xe4rz.csv" is not UTF-8`,
		strings.Repeat("x", 701): "has 701 bytes",
	} {
		m.charge(id, nil)
		wantOrder(t, m.advice(), "unfinished: ", `"orders"`, cause)
	}

	m.expectListed("")
	m.Acknowledge()
	m.expectNoAdvice("after acknowledge")
}
