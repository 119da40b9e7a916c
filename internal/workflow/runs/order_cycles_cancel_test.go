package runs

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
)

// Runs with the same order key work one at a time. These tests need a child run that has already done some work, and
// yet waits behind another run with its key. Normally that cannot happen, because a run that has begun stays first in
// line until it ends. So the tests make the child fail and then retry it, which sends the child to the back of the
// line.

// exampleCancelledCycle returns a cycle of two transfers in opposite directions. One of them was cancelled together
// with its child.
func exampleCancelledCycle() cycle {
	c := exampleCycle(true)
	c[0].isCancelled = true
	c[1].isCancelled = true
	return append(c[1:], c[0])
}

// retryTransfers sets up two opposite transfers, "a" and "b". Each uses its own id as its order key, and calls a child
// with the other transfer's key. The child of "a" fails, and "a" is retried after "b" has started. If a run is
// cancelled, its compensation records "refund-ACCOUNT" in got.
func retryTransfers(t *testing.T, got *receiver) *lab {
	var w *flow.Workflow[string, int]
	w = flow.Define("w", func(ctx context.Context, account string) (n int, err error) {
		if other, isTransfer := map[string]string{"a": "b", "b": "a"}[flow.ID(ctx)]; isTransfer {
			if err = nap(ctx); err == nil {
				n, err = w.Call(ctx, other)
			}
		} else {
			n, err = got.put(ctx, 1)
		}

		if errors.Is(err, flow.ErrCancelled) {
			err = errors.Join(err, got.note("refund-"+account, 0, flow.Compensation())(ctx))
		}
		return n, err
	}, flow.OrderBy(func(account string) string { return account }), flow.ReturnCancelled())

	l := newLab(t, 1, nil, w)
	l.must(w.Start(t.Context(), "a", "a"))
	time.Sleep(2 * time.Minute)

	got.isMended.Store(true)
	l.must(w.Start(t.Context(), "b", "b"))
	l.must(l.master().Retry(t.Context(), named("a")))
	return l
}

func TestCycleIsReportedWhileACancelledChildWaitsToCompensate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cancelParent, cancelChild = "messages cancel --workflow w a", "messages cancel --workflow w 'w/a/(w)#1'"
		var got receiver
		l := retryTransfers(t, &got)
		got.expectAfter(t, 2*time.Minute, "")
		l.expectProblem(cycleText, true)

		// The status advises cancelling a run to break the cycle. Once "a" is cancelled, the status must not advise
		// cancelling "a" again. A second cancel ends a run at once, so "a" would never make its refund.
		l.must(l.master().Cancel(t.Context(), named("a")))
		l.expectProblem(cycleText, false)

		l.struck <- handsOver
		got.expectAfter(t, time.Minute, "")
		l.expectProblem(cancelParent, false)
		l.expectProblem(cancelChild, true)

		l.must(l.master().Cancel(t.Context(), named("w/a/(w)#1")))
		got.expectAfter(t, time.Minute, "refund-a 1")
		l.expectProblem(cycleText, false)
		l.expectNoLanes()
	})
}

// The cancelled parent has no compensations, so it ends at once, while its child goes on. The next run with the
// parent's order key has to wait for that child.
func TestCycleThroughAKeptTurnIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got receiver
		var w *flow.Workflow[int, int]
		child := flow.Define("child", func(ctx context.Context, n int) (int, error) {
			if flow.ID(ctx) != "ahead" {
				return got.put(ctx, n)
			}
			if err := flow.Sleep(ctx, time.Hour); err != nil {
				return 0, err
			}
			return w.Call(ctx, 2)
		}, oneKey, flow.ReturnCancelled())
		w = flow.Define("w", func(ctx context.Context, n int) (int, error) {
			if flow.ID(ctx) != "k1" {
				return got.put(ctx, n)
			}
			return child.Call(ctx, 1)
		}, oneKey)

		l := newLab(t, 1, nil, w, child)
		l.startKeyed("k1")
		time.Sleep(time.Second)
		got.isMended.Store(true)
		l.must(child.Start(t.Context(), "ahead", 0))
		l.must(l.master().Retry(t.Context(), named("k1")))
		l.must(l.master().Cancel(t.Context(), named("k1")))
		l.startKeyed("k2")

		// The child of k1 waits behind the run "ahead". There is no cycle yet, because "ahead" sleeps for an hour
		// before it calls w.
		got.expectAfter(t, 59*time.Minute, "")
		l.expectProblem(cycleText, false)

		got.expectAfter(t, 2*time.Minute, "")
		l.expectProblem("messages cancel --workflow child '"+firstChild+"'", true)
		l.must(l.master().Cancel(t.Context(), runOf("flow/child/"+firstChild)))
		got.expectAfter(t, time.Second, "0 2")
		l.expectNoLanes()
	})
}
