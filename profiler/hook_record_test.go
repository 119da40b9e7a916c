package profiler_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

var errNoQuorum = errors.New("no quorum")

func (r *rig) wantError(got, want error) {
	r.Helper()
	if !errors.Is(got, want) {
		r.Errorf("got the error %v, want %v", got, want)
	}
}

func (r *rig) wantDuplicate(err error, isDone bool) {
	r.Helper()
	if duplicate, ok := errors.AsType[*profiler.DuplicateError](err); !ok || duplicate.Done != isDone {
		r.Errorf("got the error %v, want a duplicate with Done = %t", err, isDone)
	}
}

// stage returns the stage of the first record.
func (r *rig) stage() record.Stage { return new(r.record()).Stage() }

// countCommits returns the number of commits from now on.
func (r *rig) countCommits() *int {
	commits := new(int)
	r.cluster.BeforeCommit = func() error { *commits++; return nil }
	return commits
}

// producing returns a handler that calls fn as the producer ship.
func (r *rig) producing(fn func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error { return r.p.Producer("ship").Do(ctx, "", fn) }
}

// The profiler of a rig never runs, so no rule here can depend on the queue of a plugin.
func TestRulesOfAProducer(t *testing.T) {
	for _, way := range ways {
		showRule(t, "with "+way.name+", a successor has its start, and the end of its workflow", func(r *rig) {
			commits := r.countCommits()
			r.equal(way.run(r.orders, r.Context(), r.producing(func(context.Context) error {
				r.equal(*commits, 1)
				return nil
			})), nil)
			r.equal(*commits, 2)

			r.cluster.Promote(true)
			r.equal(r.stage(), record.StageDone)
		})

		showRule(t, "with "+way.name+", its workflow fails if the end is not committed", func(r *rig) {
			err := way.run(r.orders, r.Context(), r.producing(func(context.Context) error {
				r.cluster.BeforeCommit = func() error { return errNoQuorum }
				return nil
			}))
			r.wantError(err, errNoQuorum)
		})
	}

	showRule(t, "it is listed as repeated if its message is delivered again after an uncommitted end", func(r *rig) {
		r.wantError(r.orders.Do(r.Context(), "o-1", r.producing(func(context.Context) error {
			r.cluster.BeforeCommit = func() error { return errNoQuorum }
			return nil
		})), errNoQuorum)

		r.cluster.BeforeCommit = nil
		r.equal(r.orders.Do(r.Context(), "o-1", r.producing(succeed)), nil)
		r.equal(strings.Join(new(r.record()).AllRepeated(), " "), "ship")
	})

	showRule(t, "it does not run unless its start is committed", func(r *rig) {
		r.cluster.BeforeCommit = func() error { return errNoQuorum }
		ctx, _, _ := r.orders.Begin(r.Context(), "o-1")
		r.wantError(r.producing(r.never)(ctx), errNoQuorum)

		refused, span, _ := r.p.Producer("ship").Begin(ctx, "")
		r.wantError(context.Cause(refused), errNoQuorum)
		r.equal(span, profiler.Span{})
	})

	showRule(t, "it sends each time that it is called, and finds its message by the id too", func(r *rig) {
		commits := r.countCommits()
		_, _, _ = r.orders.Begin(r.Context(), "o-1")
		for range 2 {
			r.equal(r.p.Producer("ship").Do(context.Background(), "o-1", forbidden), errRan)
		}
		r.equal(*commits, 2)
	})

	showRule(t, "it does not run after a cancel", func(r *rig) {
		ctx, _, _ := r.orders.Begin(r.Context(), "o-1")
		r.equal(r.ledger.Cancel("o-1"), nil)
		r.wantError(r.producing(r.never)(ctx), delivery.ErrCancelled)
	})

	showRule(t, "outside of a workflow, after one, and without a producer, nothing waits", func(r *rig) {
		commits := r.countCommits()
		ctx, span, _ := r.orders.Begin(r.Context(), "o-1")
		r.equal(r.p.Service("check").Do(ctx, "", succeed), nil)
		span.End(nil)

		r.equal(r.producing(forbidden)(ctx), errRan)
		r.equal(r.p.Producer("ship").Do(r.Context(), "o-2", forbidden), errRan)
		r.equal(*commits, 0)
		r.equal(len(r.cluster.Records()), 1)
	})

	showRule(t, "its context outlasts the step and the workflow", func(r *rig) {
		var kept context.Context
		_ = r.orders.Do(r.Context(), "o-1", r.producing(func(ctx context.Context) error { kept = ctx; return nil }))
		r.equal(kept.Err(), nil)
	})

	showRule(t, "the end of its workflow does not overtake its start", func(r *rig) {
		committed := make(chan struct{})
		r.cluster.BeforeCommit = func() error { <-committed; return nil }
		ctx, span, _ := r.orders.Begin(r.Context(), "o-1")
		go func() { r.equal(r.producing(forbidden)(ctx), errRan) }()
		synctest.Wait()

		go span.End(nil)
		synctest.Wait()
		r.equal(r.stage(), record.StageActive)
		close(committed)
	})

	showRule(t, "with an id of its own it belongs to its caller, and with Fence that id is done", func(r *rig) {
		ctx, _, _ := r.orders.Begin(r.Context(), "o-1")
		r.equal(r.p.Producer("ship", profiler.Fence()).Do(ctx, "p-1", succeed), nil)
		r.equal(r.p.Producer("ship", profiler.Fence()).Do(ctx, "p-2", forbidden), errRan)

		for id, want := range map[string]ledger.AnswerState{"p-1": ledger.AnswerCompleted, "p-2": "", "o-1": ""} {
			answer, _ := r.ledger.NewSession().Call(&call.Seen{ID: id})
			r.equal(answer.State, want)
		}
	})

	showRule(t, "without Fence it leaves the id that it sends to later steps", func(r *rig) {
		ctx, span, _ := r.orders.Begin(r.Context(), "o-1")
		r.equal(r.p.Producer("mails").Do(ctx, "m-1", succeed), nil)
		r.equal(strings.Join(r.record().Report.Parcels, " "), "m-1")
		span.End(nil)

		r.equal(r.ledger.Seen("m-1"), false)
		r.equal(r.p.Workflow("mails", profiler.Once()).Do(r.Context(), "m-1", forbidden), errRan)
	})

	showRule(t, "it does not run in a workflow that Begin has refused", func(r *rig) {
		_, first, _ := r.orders.Begin(r.Context(), "o-1")
		ctx, _, _ := r.p.Workflow("billing").Begin(r.Context(), "o-1")
		first.End(nil)
		r.wantDuplicate(r.producing(r.never)(ctx), false)
	})

	showRule(t, "a ledger in the process records its message and its parcel under binary ids", func(r *rig) {
		ctx, span, _ := r.orders.Begin(r.Context(), "\xff1")
		r.equal(r.p.Producer("ship", profiler.Fence()).Do(ctx, "\xff2", succeed), nil)
		span.End(nil)
		r.equal(r.ledger.Seen("\xff1") && r.ledger.Seen("\xff2"), true)
	})

	showRule(t, "if its message is not recorded, the workflow runs, but the producer does not", func(r *rig) {
		id := strings.Repeat("x", call.MaxReported+1)
		r.equal(r.orders.Do(r.Context(), id, forbidden), errRan)
		r.contains(r.orders.Do(r.Context(), id, r.producing(r.never)), "encode or hash it")

		r.ledger.End()
		r.equal(r.orders.Do(r.Context(), "o-1", succeed), nil)
		r.wantError(r.orders.Do(r.Context(), "o-1", r.producing(r.never)), ledger.ErrNotMaster)
		r.equal(strings.Count(r.log.String(), "was not recorded"), 1)
	})
}

func TestRulesOfAWorkflow(t *testing.T) {
	showRule(t, "it runs again for a done message, unless it has Once", func(r *rig) {
		r.equal(r.orders.Do(r.Context(), "o-1", succeed), nil)
		r.wantDuplicate(r.p.Workflow("orders", profiler.Once()).Do(r.Context(), "o-1", r.never), true)
		r.equal(r.orders.Do(r.Context(), "o-1", forbidden), errRan)
	})

	showRule(t, "Once accepts a message that has failed, or that another workflow has completed", func(r *rig) {
		once := r.p.Workflow("orders", profiler.Once())
		r.equal(r.p.Workflow("billing").Do(r.Context(), "o-1", succeed), nil)
		r.equal(once.Do(r.Context(), "o-1", r.producing(forbidden)), errRan)
		r.equal(once.Do(r.Context(), "o-1", forbidden), errRan)
	})

	showRule(t, "Once refuses a message if the cluster cannot tell whether it is done", func(r *rig) {
		r.ledger.End()
		ctx, _, err := r.p.Workflow("orders", profiler.Once()).Begin(r.Context(), "o-1")
		r.wantError(err, ledger.ErrNotMaster)
		r.equal(profiler.Duplicate(ctx) == nil, true)
	})

	showRule(t, "Once also asks the other plugins", func(r *rig) {
		r.wantDuplicate(r.p.Workflow("orders", profiler.Once()).Do(r.Context(), "o-1", r.never), true)
	}, knowing{seen{"o-1": true}})

	showRule(t, "a second one with a running id is refused with a remedy, unless it is inside the first", func(r *rig) {
		ctx, _, _ := r.orders.Begin(r.Context(), "o-1")
		err := r.p.Workflow("billing").Do(r.Context(), "o-1", r.never)
		r.wantDuplicate(err, false)
		r.contains(err, "pass on the context")

		r.equal(r.p.Workflow("billing", profiler.Once()).Do(ctx, "o-1", succeed), nil)
		r.equal(r.stage(), record.StageActive)
	})

	showRule(t, "a panic makes its message fail", func(r *rig) {
		defer func() {
			r.equal(recover(), "boom")
			r.equal(r.stage(), record.StageFailed)
		}()
		_ = r.orders.Do(r.Context(), "o-1", breaks)
	})
}

// knowing is a plugin that knows of done messages.
type knowing struct{ seen }

func (knowing) Observe([]profiler.Event) {}
