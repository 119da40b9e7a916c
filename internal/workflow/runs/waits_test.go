package runs

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
)

func sleepFor(d time.Duration) part {
	return func(ctx context.Context) error { return flow.Sleep(ctx, d) }
}

// behind runs two branches, of which the second begins when the first has ended, as with a semaphore.
func behind(first, second part) part {
	return func(ctx context.Context) error {
		free := make(chan struct{})
		return flow.All(ctx,
			func(ctx context.Context) error { defer close(free); return first(ctx) },
			func(ctx context.Context) error { <-free; return second(ctx) })
	}
}

func TestNewStepHoldsASemaphoreThatTheReplayNeeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s ledger
		a, b := seq(nap, s.step("a", nil)), s.step("b", nil)
		l, _, deploy := deployed(t, all(a, b))
		time.Sleep(time.Second)
		deploy(behind(a, b))
		l.expect(&s, "done", "a#1.1.1 b#1.2.1")
	})
}

func TestHandOverWakesABranchThatHoldsASemaphore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s ledger
		l, _, _ := deployed(t, behind(nap, s.step("b", nil)))
		time.Sleep(time.Second)
		old := l.master()
		l.struck <- handsOver
		if time.Sleep(2 * time.Second); l.master() == old {
			t.Error("the hand-over waits for the branch")
		}
		l.expect(&s, "done", "b#1.2.1")
	})
}

func TestSleepsUnderADeadlineThatGoOn(t *testing.T) {
	for _, sleeps := range [][]part{
		slices.Repeat([]part{sleepFor(time.Second / 2)}, 12),
		{sleepFor(900 * time.Millisecond), sleepFor(900 * time.Millisecond), sleepFor(2 * time.Second)},
		{nap, nap, sleepFor(2 * time.Second)},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, _, _ := deployed(t, func(ctx context.Context) error {
				ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
				defer cancel()
				return seq(sleeps...)(ctx)
			})
			l.expect(&ledger{}, "done", "")
		})
	}
}

func TestRetryWaitsAgainUnlessAStepHasFollowedTheTimeout(t *testing.T) {
	const approved = flow.Signal[int]("approved")
	for ran, want := range map[string]string{"": "done", "refund#1": "failed"} {
		synctest.Test(t, func(t *testing.T) {
			var s ledger
			l, w, _ := deployed(t, func(ctx context.Context) error {
				_, err := approved.Receive(ctx, time.Minute)
				if err != nil && ran != "" {
					_ = s.step("refund", nil)(ctx)
				}
				return err
			})
			for range 2 {
				l.expect(&s, "failed", ran)
				l.succeed(l.master().Retry(t.Context(), named("1")))
			}
			time.Sleep(time.Second)
			_ = approved.Send(t.Context(), w, "1", "k", 1) // a run that has failed again refuses it
			l.expect(&s, want, ran)
		})
	}
}

// The run was stored by release 0.2.0, or by another program. It gets no further without its new step.
func TestRetryAcceptsThePresentCode(t *testing.T) {
	for _, code := range []string{"", "earlier"} {
		synctest.Test(t, func(t *testing.T) {
			var s ledger
			replayed := seq(s.step("a", nil), nap)
			l, _, deploy := deployed(t, replayed)
			time.Sleep(time.Second)
			rec, _ := l.master().store.load("flow/w/1")
			rec.Code = code
			_, err := l.master().store.save(rec)
			l.succeed(err)
			deploy(func(ctx context.Context) error {
				done := make(chan error)
				go func() { done <- s.step("b", nil)(ctx) }()
				if err := <-done; err != nil {
					return err
				}
				return replayed(ctx)
			})
			l.expect(&s, "accepts the present code", "a#1")
			l.succeed(l.master().Retry(t.Context(), named("1")))
			l.expect(&s, "done", "a#1 b#1")
		})
	}
}
