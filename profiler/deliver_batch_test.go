package profiler_test

import (
	"context"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// ignoring returns a handler that delivers a message of the workflow "rows", and ignores its error.
func (r *rig) ignoring(id string, fn func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		_ = r.p.Workflow("rows").Deliver(ctx, id, fn)
		return nil
	}
}

type handler = func(context.Context) error

// inPart returns a handler that calls fn as the only part of Each.
func inPart(fn handler) handler {
	return func(ctx context.Context) error {
		oneItem := func(yield func(int, error) bool) { yield(1, nil) }
		run := func(ctx context.Context, _ string, _ int) error { return fn(ctx) }
		return profiler.Each(ctx, "parts", oneItem, 1, run)
	}
}

func TestIgnoredInnerMessageArrivesAfterARetry(t *testing.T) {
	inNestedEffect := func(fn handler) handler {
		return shipping(func(ctx context.Context) error { return effect(ctx, "label", "", fn) })
	}

	for place, around := range map[string]func(handler) handler{
		"in the handler":     func(fn handler) handler { return fn },
		"in an effect":       shipping,
		"in a nested effect": inNestedEffect,
		"in a part":          inPart,
	} {
		showRule(t, place, func(r *rig) {
			r.equal(profiler.IsPermanent(r.deliver(around(r.ignoring("row-1", returning(errClosed))))), true)
			r.contains(r.deliver(r.never), `"row-1" of the workflow "rows"`)

			r.equal(r.ledger.Retry("o-1"), nil)
			r.equal(r.deliver(around(r.ignoring("row-1", succeed))), nil)
			r.equal(r.ledger.Completed("rows", "row-1"), true)
		})
	}
}

func TestRetryReachesAnIgnoredMessageThroughWorkThatHasFailedOnce(t *testing.T) {
	for place, around := range map[string]func(handler) handler{"an effect": shipping, "a part": inPart} {
		showRule(t, place, func(r *rig) {
			rowErr, laterErr := errClosed, errClosed
			handle := around(func(ctx context.Context) error {
				_ = effect(ctx, "label", "", r.ignoring("row-1", returning(rowErr)))
				err := laterErr
				laterErr = nil
				return err
			})

			_ = r.deliver(handle)
			r.equal(profiler.IsPermanent(r.deliver(handle)), true)

			rowErr = nil
			r.equal(r.ledger.Retry("o-1"), nil)
			r.equal(r.deliver(handle), nil)
			r.equal(r.ledger.Completed("rows", "row-1"), true)
		})
	}
}

func TestRulesOfInnerMessages(t *testing.T) {
	showRule(t, "the handler around a kept message sees its success, and so undoes nothing", func(r *rig) {
		_ = r.deliver(func(ctx context.Context) error {
			parcels := r.p.Workflow("parcels")
			r.equal(parcels.Deliver(ctx, "p-1", r.ignoring("mail", returning(errClosed))), nil)
			r.equal(parcels.Deliver(ctx, "p-1", r.never), nil)
			return nil
		})
		r.equal(new(r.store.Load("o-1")).LacksInner(), true)
	})

	showRule(t, "it still sees a failure of that message", func(r *rig) {
		r.contains(r.deliver(func(ctx context.Context) error {
			return r.p.Workflow("files").Deliver(ctx, "f-1", inPart(r.ignoring("mail", returning(errClosed))))
		}), "rejected")
	})

	showRule(t, "each message around a missing one is kept", func(r *rig) {
		_ = r.deliver(r.ignoring("page-1", r.ignoring("row-1", returning(errClosed))))
		r.equal(r.record().FailedInner, record.Inner{Workflow: "rows", ID: "page-1"})
		r.contains(r.p.Workflow("rows").Deliver(r.Context(), "page-1", r.never), "row-1")
	})

	showRule(t, "an optional one fails permanently", func(r *rig) {
		r.equal(r.deliver(shipping(r.ignoring("mail", returning(errForGood)))), nil)
	})

	showRule(t, "the handler may retry one itself", func(r *rig) {
		r.equal(r.deliver(shipping(func(ctx context.Context) error {
			_ = r.ignoring("row-1", returning(errClosed))(ctx)
			return r.ignoring("row-1", succeed)(ctx)
		})), nil)
	})

	showRule(t, "one that Resume continues keeps nothing", func(r *rig) {
		ctx, cancel := context.WithTimeout(r.Context(), time.Second)
		defer cancel()
		r.equal(r.p.Workflow("rows").Resume(ctx, r.never), nil)

		r.equal(r.deliver(shipping(r.ignoring("row-1", returning(errClosed)))), nil)
	})
}

func TestPartThatIgnoresAnInnerMessageCausesNoUndo(t *testing.T) {
	for place, around := range map[string]func(*rig, handler) handler{
		"in the handler": func(_ *rig, fn handler) handler { return fn },
		"in an inner message": func(r *rig, fn handler) handler {
			return func(ctx context.Context) error { return r.p.Workflow("files").Deliver(ctx, "f-1", fn) }
		},
	} {
		showRule(t, place, func(r *rig) {
			parts := around(r, inPart(r.ignoring("mail", returning(errClosed))))
			refunds := 0
			refund := func(context.Context, string) error { refunds++; return nil }

			_ = r.deliver(func(ctx context.Context) error {
				err := parts(ctx)
				_ = profiler.Undo(ctx, "refund", "", refund)
				return err
			})
			r.equal(refunds, 0)
			r.equal(new(r.store.Load("o-1")).LacksInner(), true)
		})
	}
}
