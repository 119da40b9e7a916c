package messages

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// deliverRequest delivers a message as httphook.Middleware does.
func (m *master) deliverRequest(id string, handle func(context.Context) error) {
	ctx := delivery.WithExchange(m.t.Context(), &delivery.Exchange{Fingerprint: "fp"})
	_ = m.profiler.Workflow("orders").Deliver(ctx, id, handle) // the tests read the outcome from the record
}

// postRows delivers a message with an effect for each row, whose result has so many bytes.
func (m *master) postRows(id string, rows, bytes int, result error) {
	post := func(context.Context, string) (string, error) { return strings.Repeat("x", bytes), nil }
	m.deliver(id, func(ctx context.Context) error {
		errs := make([]error, rows)
		var posts sync.WaitGroup
		for i := range rows {
			posts.Go(func() { _, errs[i] = profiler.Effect(ctx, "post", fmt.Sprint(i), post) })
		}
		posts.Wait()
		return errors.Join(append(errs, result)...)
	})
}

func TestSecondFailureBeyondBothLimitsIsAProblem(t *testing.T) {
	m := newMaster(t)
	expectNoProblem := func(when string) {
		t.Helper()
		if got := m.sweep().Problems; len(got) > 0 {
			t.Errorf("%s the problems are %v, want none", when, got)
		}
	}

	for range 2 {
		m.postRows("many", ledger.MaxEffects+1, 1, nil)
		m.postRows("large", 1, ledger.MaxResults, io.EOF)
	}
	expectNoProblem("beyond one limit")

	m.postRows("day.csv", ledger.MaxEffects+1, 64, nil)
	expectNoProblem("after the first failure")

	m.takeOver(2)
	m.postRows("day.csv", ledger.MaxEffects+1, 64, nil)
	wantOrder(t, fmt.Sprint(m.sweep().Problems),
		"in-flight", `"day.csv"`, "repeats its steps", "1000 effects", "64 KiB", "Each", "messages cancel")
	m.expectListed(delivery.StateUnfinished)

	m.postRows("day.csv", 0, 64, nil)
	expectNoProblem("after the file was shortened")
}

func TestRequestWithoutAStatusIsOfferedNoUndo(t *testing.T) {
	m := newMaster(t)
	m.deliverRequest("push", func(ctx context.Context) error {
		m.must(m.effect(ctx, "post", nil))
		return errors.New(ledger.SilentError)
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
		return errors.New(ledger.SilentError)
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
