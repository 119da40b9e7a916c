package runs

import (
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
)

// interruptSaga starts the run k1, which waits for a child. It cancels k1, and kills the program while the run is in
// afterCancel. The child sleeps for a minute, and then records "child". Later runs with k1's order key record "next".
func interruptSaga(t *testing.T, got *arrivals, afterCancel part) *lab {
	child := define("child", seq(nap, got.note("child", 0)))
	l := newLab(t, 1, nil, child, define("w", func(ctx context.Context) error {
		if flow.ID(ctx) != "k1" {
			return got.note("next", 0)(ctx)
		}

		_, err := child.Call(ctx, 0)
		if errors.Is(err, flow.ErrCancelled) {
			return errors.Join(err, afterCancel(ctx))
		}
		return err
	}, flow.ReturnCancelled()))

	l.startKeyed("k1")
	time.Sleep(time.Second)
	l.must(l.master().Cancel(t.Context(), named("k1")))
	time.Sleep(time.Second)
	l.struck <- programDies
	time.Sleep(10 * time.Second)
	return l
}

// hangTimes returns a part that hangs outside any step in its first n calls.
func hangTimes(n int32) part {
	var calls atomic.Int32
	return func(ctx context.Context) error {
		if calls.Add(1) <= n {
			return hang(ctx)
		}
		return nil
	}
}

// expectKeepsCancel checks what an operator is told about a retry of the run k1.
func (l *lab) expectKeepsCancel(want bool) {
	l.t.Helper()
	_, events, err := l.master().Read(named("k1"))
	l.must(err)
	if got := KeepsCancel(events); got != want {
		l.t.Errorf("KeepsCancel = %v, want %v", got, want)
	}
}

// The function has returned after the crash, so its journal is complete, and shows that nothing was undone.
func TestRetryWithdrawsTheCancelOfASagaThatHasReturnedAfterACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got arrivals
		undo := do("undo", func(context.Context) error {
			return flow.Permanent(errors.New("declined"))
		}, flow.Compensation())
		l := interruptSaga(t, &got, seq(func(ctx context.Context) error { _ = undo(ctx); return nil }, hangTimes(1)))
		l.expectKeepsCancel(false)

		l.must(l.master().Retry(t.Context(), named("k1")))
		l.startKeyed("k2")
		got.expectAfter(t, 2*time.Minute, "child next")
		l.expectNoLanes()
	})
}

// A second cancel has ended the run before its function could return, so the journal may lack a compensation. The run
// keeps its cancel, and would not wait for a child that the retry resumed.
func TestRetryLeavesTheChildOfASagaThatMayHaveCompensated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got arrivals
		l := interruptSaga(t, &got, seq(hangTimes(2), got.note("undo", 0, flow.Compensation())))
		l.must(l.master().Cancel(t.Context(), named("k1")))
		time.Sleep(time.Second)
		l.expectKeepsCancel(true)

		l.must(l.master().Retry(t.Context(), named("k1")))
		l.startKeyed("k2")
		got.expectAfter(t, 2*time.Minute, "undo next")
		l.expectNoLanes()
	})
}

func TestCancelThatARetryHasWithdrawnDoesNotHoldBackALaterChild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s ledger
		child := define("c", seq(nap, s.step("ship", nil)))
		l := newLab(t, 1, nil, child, define("w", func(ctx context.Context) error {
			if err := nap(ctx); err != nil {
				return err
			}
			_, err := child.Call(ctx, 0)
			return err
		}, flow.ReturnCancelled()))
		l.start("0")

		// The first cancel reaches the run in its sleep, and the second one while it waits for its child.
		for _, pause := range []time.Duration{time.Second, 80 * time.Second} {
			time.Sleep(pause)
			l.must(l.master().Cancel(t.Context(), named("1")))
			l.expect(&s, "cancelled", "")
			l.must(l.master().Retry(t.Context(), named("1")))
		}
		l.expect(&s, "done", "ship#1")
	})
}

// Users have journals in both of these forms, so the name of the field must not change.
func TestStoredEndOfAnInterruptedSagaDecidesItsRetry(t *testing.T) {
	const start = `{"type":"error","step":"(wait)#1","error":"the run is being cancelled","permanent":true},` +
		`{"type":"interrupted"},`

	for end, want := range map[string]bool{
		`{"type":"cancelled"}`:                 true,
		`{"type":"cancelled","returned":true}`: false,
	} {
		var events []Event
		if err := json.Unmarshal([]byte("["+start+end+"]"), &events); err != nil {
			t.Fatal(err)
		}
		if got := KeepsCancel(events); got != want {
			t.Errorf("KeepsCancel after %s = %v, want %v", end, got, want)
		}
	}
}
