package runs

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// busyOnce returns a part that requests a pause of ten hours at its first call. Each later call is passed on to the
// parameter then.
func busyOnce(then part) part {
	var calls atomic.Int32
	return func(ctx context.Context) error {
		if calls.Add(1) == 1 {
			return flow.RetryAfter(errors.New("busy"), 10*time.Hour)
		}
		return then(ctx)
	}
}

func TestRetryNowEndsAPauseAndKeepsTheTurn(t *testing.T) {
	work := do("work", func(context.Context) error { time.Sleep(2 * time.Minute); return nil })
	for name, code := range map[string]func(post part) part{
		"in a step":        func(post part) part { return do("post", busyOnce(post)) },
		"in the function":  func(post part) part { return busyOnce(do("post", post)) },
		"in a branch":      func(post part) part { return all(do("post", busyOnce(post)), seq()) },
		"beside some work": func(post part) part { return all(do("post", busyOnce(post)), work) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var got arrivals
				l := newLab(t, 1, nil, define("w", code(got.step)))
				l.startKeyed("k1", "k2")
				got.expectAfter(t, time.Minute, "")

				l.must(l.master().RetryNow(t.Context(), named("k1")))
				got.expectAfter(t, 100*time.Millisecond, "k1")
				got.expectAfter(t, 2*time.Minute, "k1 k2")
			})
		})
	}
}

func TestRetryNowReachesChildrenAndSurvivesATakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got arrivals
		child := define("child", do("post", busyOnce(got.step)))
		parent := define("w", func(ctx context.Context) error {
			_, err := child.Call(ctx, 0)
			return err
		})
		l := newLab(t, 1, nil, parent, child)
		l.startKeyed("k1")
		time.Sleep(time.Minute)

		l.master().Drain()
		l.must(l.master().RetryNow(t.Context(), named("k1")))
		got.expectAfter(t, time.Minute, "")
		l.struck <- diesKeeping
		got.expectAfter(t, time.Minute, "w/k1/(child)#1")
	})
}

func TestRetryNowEndsNoSleepAndRepeatsNoPermanentError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var steps ledger
		declined := steps.step("pay", flow.Permanent(errors.New("declined")))
		sleep := func(ctx context.Context) error { return flow.Sleep(ctx, time.Hour) }
		code := all(seq(sleep, steps.step("woken", nil)), do("post", busyOnce(seq())), declined)
		l := newLab(t, 1, nil, define("w", code))
		l.startKeyed("k1")
		time.Sleep(time.Minute)

		l.must(l.master().RetryNow(t.Context(), named("k1")))
		time.Sleep(time.Minute)
		if len(steps.keys) != 1 {
			t.Errorf("the steps %s have run, want pay once", &steps)
		}
		if err := l.master().RetryNow(t.Context(), named("k1")); admin.KindOf(err) != admin.KindRefused {
			t.Errorf("the retry of a sleeping run has returned %v, want a refusal", err)
		}
	})
}

func TestRetryNowKeepsTheCountOfTries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refused := func(context.Context) error { return errors.New("refused") }
		l := newLab(t, 1, nil, define("w", do("post", busyOnce(refused)), flow.Attempts(2)))
		l.startKeyed("k1")
		time.Sleep(time.Minute)

		l.must(l.master().RetryNow(t.Context(), named("k1")))
		time.Sleep(100 * time.Millisecond)
		l.expectProblem("given up", true)

		l.must(l.master().RetryNow(t.Context(), named("k1")))
		l.expectProblem("given up", false)
	})
}
