package runs

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// receiver fails each call permanently until isMended is set. After that it records the input of each call.
type receiver struct {
	arrivals
	isMended atomic.Bool
}

func (r *receiver) put(ctx context.Context, n int) (int, error) {
	return n, do("put", func(context.Context) error {
		if !r.isMended.Load() {
			return flow.Permanent(errors.New("declined"))
		}

		r.mu.Lock()
		defer r.mu.Unlock()
		r.ids = append(r.ids, strconv.Itoa(n))
		return nil
	})(ctx)
}

// retryBehindAnother makes the child of the run k1 fail, and then retries k1. Meanwhile the run k2 has the turn, and
// sleeps for a minute before it calls its own child.
func retryBehindAnother(t *testing.T, got *receiver, childOptions ...flow.Option) *lab {
	child := flow.Define("child", got.put, childOptions...)
	l := newLab(t, 1, nil, child, flow.Define("w", func(ctx context.Context, _ int) (int, error) {
		if flow.ID(ctx) == "k1" {
			return child.Call(ctx, 1)
		}
		if err := nap(ctx); err != nil {
			return 0, err
		}
		return child.Call(ctx, 2)
	}))

	l.startKeyed("k1", "k2")
	time.Sleep(time.Second)
	got.isMended.Store(true)
	l.must(l.master().Retry(t.Context(), named("k1")))
	return l
}

// The retried run k1 waits behind k2. The children of k1 and k2 may share an order key too. So k1's child must not line
// up for that key until k1 has the turn. Otherwise k1's child would block k2's child, and k2 could never end.
func TestChildOfARetriedRunWaitsForItsTurn(t *testing.T) {
	for _, options := range [][]flow.Option{nil, {oneKey}} {
		synctest.Test(t, func(t *testing.T) {
			var got receiver
			l := retryBehindAnother(t, &got, options...)
			got.expectAfter(t, time.Second, "")

			l.struck <- handsOver
			got.expectAfter(t, 30*time.Second, "")
			l.expectAhead("flow/child/"+firstChild, "w/k2")
			l.expectAdvice(adviceRunsUnordered, false)
			l.expectAdvice("was interrupted", false)

			got.expectAfter(t, time.Minute, "2 1")
			l.expectNoLanes()
		})
	}
}

func TestChildThatIsRetriedAloneGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got receiver
		l := retryBehindAnother(t, &got)

		child := runOf("flow/child/" + firstChild)
		l.must(l.master().Cancel(t.Context(), child))
		l.must(l.master().Retry(t.Context(), child))
		got.expectAfter(t, time.Second, "1")
	})
}

func TestChildWaitsUntilARefusedRetryIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got arrivals
		quick := define("child", func(ctx context.Context) error {
			if err := flow.Sleep(ctx, 5*time.Second); err != nil {
				return err
			}
			return got.note("quick", 0)(ctx)
		})
		slow := define("slow", got.note("slow", time.Minute))
		l := newLab(t, 1, nil, quick, slow, flow.Define("w", func(ctx context.Context, _ int) (int, error) {
			if _, err := quick.Spawn(ctx, 0); err != nil {
				return 0, err
			}
			return slow.Call(ctx, 0)
		}))

		l.startKeyed("k1")
		time.Sleep(time.Second)
		l.must(l.master().Cancel(t.Context(), named("k1")))
		if err := l.master().Retry(t.Context(), named("k1")); err == nil {
			t.Error("the retry succeeds while a child is in its step, want a refusal")
		}

		got.expectAfter(t, time.Hour, "slow")
		l.expectAhead("flow/child/"+firstChild, "w/k1")

		const interrupted = `A retry of the run "k1" of the workflow "w" was interrupted`
		l.expectAdvice(interrupted, true)
		l.struck <- handsOver
		got.expectAfter(t, time.Minute, "slow")
		l.expectAdvice(interrupted, true)

		l.must(l.master().Retry(t.Context(), named("k1")))
		got.expectAfter(t, time.Second, "slow quick")
		l.expectAdvice(interrupted, false)
	})
}

// stopBatches starts two parent runs that have no order key. Together they start four children with the inputs 1 to 4,
// in that order. The children share one order key, and all fail. stopBatches then cancels both parents.
func stopBatches(t *testing.T, got *receiver) (l *lab, child *flow.Workflow[int, int]) {
	child = flow.Define("child", got.put, oneKey)
	l = newLab(t, 1, nil, child, flow.Define("w", func(ctx context.Context, numbers []int) ([]int, error) {
		_, err := flow.Map(ctx, numbers, len(numbers), func(ctx context.Context, n int) (int, error) {
			if err := flow.Sleep(ctx, time.Duration(n)*time.Second); err != nil {
				return 0, err
			}
			_, err := child.Spawn(ctx, n)
			return n, err
		})
		return nil, errors.Join(err, nap(ctx))
	}))

	for id, numbers := range map[string]string{"a": "[1,4]", "b": "[2,3]"} {
		l.must(l.master().Start(t.Context(), flowapi.Run{Workflow: "w", ID: id, Input: []byte(numbers)}))
	}
	time.Sleep(10 * time.Second)
	l.must(l.master().Cancel(t.Context(), named("a")))
	l.must(l.master().Cancel(t.Context(), named("b")))
	got.isMended.Store(true)
	return l, child
}

func TestGatheredRetriesQueueInTheOrderOfTheirFirstStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got receiver
		l, child := stopBatches(t, &got)

		l.master().GatherRetries()
		l.must(l.master().Retry(t.Context(), named("a")))
		l.must(child.Start(t.Context(), "new", 5))
		got.expectAfter(t, time.Second, "")

		l.must(l.master().Retry(t.Context(), named("b")))
		l.must(l.master().AdmitRetries(t.Context()))
		got.expectAfter(t, time.Second, "1 2 3 4 5")
		l.expectNoLanes()
	})
}

func TestGatheredRetriesOutliveTheirCommandAndTheirMaster(t *testing.T) {
	for _, hasTakeover := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var got receiver
			l, _ := stopBatches(t, &got)

			l.master().GatherRetries()
			l.must(l.master().Retry(t.Context(), named("a")))
			if hasTakeover {
				l.struck <- handsOver
			}
			got.expectAfter(t, gatherFor+time.Second, "1 4")
		})
	}
}
