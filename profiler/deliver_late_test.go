package profiler_test

import (
	"context"
	"log"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// lateRig is a workflow whose handlers leave their contexts behind.
type lateRig struct {
	*testing.T
	cluster *memory.Cluster
	notices notices.Board
	hooks   *profiler.Step
	logged  strings.Builder
}

// noticeKeeper is a plugin that has nothing but a board of notices.
type noticeKeeper struct{ board *notices.Board }

func (k noticeKeeper) Notices() *notices.Board { return k.board }
func (noticeKeeper) Observe([]profiler.Event)  {}

func withLateRig(t *testing.T, test func(r *lateRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &lateRig{T: t, cluster: new(memory.Cluster)}
		defer log.SetOutput(log.Writer())
		log.SetOutput(&r.logged)

		p, _ := masterOf(r.cluster, false, noticeKeeper{&r.notices})
		r.hooks = p.Workflow("hooks")
		test(r)
	})
}

// deliver runs a handler that ends with result, and returns the context that its goroutine would have.
func (r *lateRig) deliver(id string, result error) (left context.Context) {
	_ = r.hooks.Deliver(r.Context(), id, func(ctx context.Context) error {
		left = context.WithoutCancel(ctx)
		return result
	})
	return left
}

// deploy calls an effect that must not run.
func (r *lateRig) deploy(ctx context.Context) {
	r.Helper()
	wantText(r.T, effect(ctx, "deploy", "", succeed), "has returned")
}

// wantReports checks the number of warnings, and that the board has the effect "deploy" of this message, or none.
func (r *lateRig) wantReports(warnings int, id string) {
	r.Helper()
	if got := strings.Count(r.logged.String(), "an effect never runs"); got != warnings {
		r.Errorf("the log has %d warnings, want %d:\n%s", got, warnings, &r.logged)
	}

	got := r.notices.Mistakes()
	if id == "" {
		if len(got) > 0 {
			r.Errorf("mistakes = %+v, want none", got)
		}
		return
	}
	if len(got) != 1 || got[0].Kind != call.LateEffect || got[0].ID != id || got[0].Effect != "deploy" {
		r.Errorf("mistakes = %+v, want the late effect deploy of %s", got, id)
	}
}

func TestLateEffectsAreReportedOnceAMinute(t *testing.T) {
	withLateRig(t, func(r *lateRig) {
		r.deploy(r.deliver("e-1", nil))
		time.Sleep(time.Minute - 1)
		r.deploy(r.deliver("e-2", nil))
		r.wantReports(1, "e-1")

		time.Sleep(time.Nanosecond)
		r.deploy(r.deliver("e-3", nil))
		r.wantReports(2, "e-3")
		if want := "workflow=hooks id=e-3 effect=deploy omitted=1"; !strings.Contains(r.logged.String(), want) {
			r.Errorf("log = %s, want %q", &r.logged, want)
		}

		time.Sleep(24*time.Hour - 1)
		r.wantReports(2, "e-3")
		time.Sleep(time.Nanosecond)
		r.wantReports(2, "")
	})
}

func TestLateEffectOfAFailedMessageIsNotReported(t *testing.T) {
	withLateRig(t, func(r *lateRig) {
		r.deploy(r.deliver("e-1", errClosed))
		r.deploy(r.deliver("e-2", profiler.Permanent(errClosed)))
		r.wantReports(0, "")
	})
}

func TestLateEffectDuringTheCommitIsReportedIfThatSucceeds(t *testing.T) {
	withLateRig(t, func(r *lateRig) {
		deliver := func(id string, commitErr error) {
			_ = r.hooks.Deliver(r.Context(), id, func(ctx context.Context) error {
				r.cluster.BeforeCommit = func() error { r.deploy(ctx); return commitErr }
				return nil
			})
		}

		deliver("e-1", errClosed)
		r.wantReports(0, "")
		deliver("e-2", nil)
		r.wantReports(1, "e-2")
	})
}

func TestLateUndoAndLateEachAreReported(t *testing.T) {
	withLateRig(t, func(r *lateRig) {
		_ = profiler.Undo(r.deliver("e-1", nil), "deploy", "", func(context.Context, string) error { return nil })
		r.wantReports(1, "e-1")

		time.Sleep(time.Minute)
		items := func(yield func(int, error) bool) { yield(1, nil) }
		_ = profiler.Each(r.deliver("e-2", nil), "deploy", items, 1, nil)
		r.wantReports(2, "e-2")
	})
}

func TestLateEffectOfAPartIsReportedIfThatTryHasSucceeded(t *testing.T) {
	withLateRig(t, func(r *lateRig) {
		var tries []context.Context
		failOnce := func(ctx context.Context, _ string, _ int) error {
			tries = append(tries, context.WithoutCancel(ctx))
			if len(tries) == 1 {
				return errClosed
			}
			return nil
		}
		_ = r.hooks.Deliver(r.Context(), "e-1", func(ctx context.Context) error {
			return profiler.Each(ctx, "rows", func(yield func(int, error) bool) { yield(1, nil) }, 1, failOnce)
		})

		r.deploy(tries[0])
		r.wantReports(0, "")
		r.deploy(tries[1])
		r.wantReports(1, "e-1")
	})
}
