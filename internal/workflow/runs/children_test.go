package runs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

func (l *lab) succeed(err error) {
	if l.t.Helper(); err != nil {
		l.t.Fatal(err)
	}
}

func TestChildCompensatesBeforeItsParent(t *testing.T) {
	for cancels, want := range map[string]string{"1": "10", "w/1/(w)#1 1": "10", "1 1": ""} {
		synctest.Test(t, func(t *testing.T) {
			undone := make(chan int, 9)
			var w *flow.Workflow[int, int]
			w = flow.Define("w", func(ctx context.Context, depth int) (_ int, failure error) {
				if depth == 0 {
					_, failure = w.Call(ctx, 1)
				} else {
					failure = nap(ctx)
				}
				_, err := flow.Step(ctx, "undo", func(ctx context.Context) (int, error) {
					if timing.Sleep(ctx, time.Duration(depth)*5*time.Second) {
						undone <- depth
					}
					return 0, ctx.Err()
				}, flow.Compensation())
				return 0, errors.Join(failure, err)
			}, flow.ReturnCancelled())
			l := newLab(t, 1, nil, w)
			l.start("0")
			for id := range strings.FieldsSeq(cancels) {
				time.Sleep(time.Second)
				l.succeed(l.master().Cancel(t.Context(), named(id)))
			}
			l.expect(&ledger{}, "cancelled", "")
			var got string
			for time.Sleep(time.Minute); len(undone) > 0; {
				got += fmt.Sprint(<-undone)
			}
			if got != want {
				t.Errorf("after cancelling %s the levels %q are undone, want %q", cancels, got, want)
			}
		})
	}
}

func TestChildAsACompensationIsRefusedWithAdvice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w *flow.Workflow[int, int]
		w = flow.Define("w", func(ctx context.Context, _ int) (int, error) {
			_ = nap(ctx)
			return w.Call(ctx, 1)
		}, flow.ReturnCancelled())
		l := newLab(t, 1, nil, w)
		l.start("0")
		time.Sleep(time.Second)
		l.succeed(l.master().Cancel(t.Context(), named("1")))
		l.expect(&ledger{}, "do that work in a step", "")
	})
}

// The old child is still running, or is done.
func TestParentThatIsStartedAnewWithAnotherInputGetsANewChild(t *testing.T) {
	for _, after := range []time.Duration{time.Second, 2 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			child := flow.Define("child", func(ctx context.Context, n int) (int, error) { return n, nap(ctx) })
			l := newLab(t, 1, nil, child, flow.Define("w", child.Call))
			l.start("1")
			time.Sleep(after)
			l.succeed(l.master().entries().Remove(t.Context(), "flow/w/1"))
			l.start("7")
			l.expect(&ledger{}, "done 7", "")
		})
	}
}

func TestCompensationWaitsForAGrandchild(t *testing.T) {
	for _, state := range []string{"in a step", "compensating", "given up"} {
		synctest.Test(t, func(t *testing.T) {
			var mended, ended, undone atomic.Bool
			work := do("work", func(context.Context) error {
				if state == "given up" && !mended.Load() {
					return errors.New("down")
				}
				time.Sleep(5 * time.Second)
				ended.Store(true)
				return nil
			}, flow.Compensation(), flow.Attempts(1))
			leaf := flow.Define("leaf", func(ctx context.Context, _ int) (int, error) { return 0, work(ctx) })
			if state != "in a step" {
				leaf = flow.Define("leaf", func(ctx context.Context, _ int) (int, error) {
					return 0, errors.Join(nap(ctx), work(ctx))
				}, flow.ReturnCancelled())
			}
			mid := flow.Define("mid", leaf.Call)
			undo := do("undo", func(context.Context) error {
				undone.Store(ended.Load())
				return nil
			}, flow.Compensation())
			l := newLab(t, 1, nil, leaf, mid, define("w", func(ctx context.Context) error {
				_, err := mid.Call(ctx, 0)
				return errors.Join(err, undo(ctx))
			}, flow.ReturnCancelled()))
			l.start("0")
			time.Sleep(time.Second)
			l.succeed(l.master().Cancel(t.Context(), named("1")))
			if time.Sleep(time.Second); state == "given up" {
				mended.Store(true)
				l.succeed(l.master().Retry(t.Context(), named("1")))
			}
			if time.Sleep(10 * time.Second); !undone.Load() {
				t.Errorf("the compensation has not followed a grandchild that was %s", state)
			}
		})
	}
}

func TestCompensationFollowsAGrandchildThatEndsInAHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got arrivals
		leaf := saga(got.note("inner", 2*time.Second, flow.Compensation()))
		mid := flow.Define("mid", leaf.Call)
		l := newLab(t, 1, nil, leaf, mid, define("w", func(ctx context.Context) error {
			_, err := mid.Call(ctx, 0)
			return errors.Join(err, got.note("outer", 0, flow.Compensation())(ctx))
		}, flow.ReturnCancelled()))
		l.start("0")
		time.Sleep(time.Second)
		l.succeed(l.master().Cancel(t.Context(), named("1")))

		got.expectAfter(t, time.Second, "inner")
		l.struck <- handsOver
		got.expectAfter(t, time.Minute, "inner outer")
	})
}

// A cancel finds the children in the journal of their parent, and a master can die after any write.
func TestChildIsListedBeforeItIsStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		child := define("child", nap)
		l := newLab(t, 1, nil, child, flow.Define("w", child.Call))
		l.start("0")
		time.Sleep(time.Second)

		l.mu.Lock()
		defer l.mu.Unlock()
		listed := slices.IndexFunc(l.log, func(w written) bool {
			return strings.Contains(string(w.value), `"type":"child"`)
		})
		stored := slices.IndexFunc(l.log, func(w written) bool { return codec.IsChildKey(w.key) })
		if listed < 0 || stored < listed {
			t.Errorf("write %d lists the child, and write %d stores it, want them in that order", listed, stored)
		}
	})
}

func TestListedChildThatWasNeverStoredDoesNotCountAsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		child := define("child", func(context.Context) error { return nil })
		l := newLab(t, 1, nil, child, define("w", func(ctx context.Context) error {
			if err := flow.Sleep(ctx, 2*importWait); err != nil {
				return err
			}
			_, err := child.Call(ctx, 0)
			return err
		}))
		l.start("0")
		time.Sleep(time.Second)

		// The start is refused after the parent has listed the child.
		refused := runOf("flow/child/w/1/(child)#1")
		refused.Child = true
		refused.Input = nested(200)
		if l.master().Start(t.Context(), refused) == nil {
			t.Fatal("the deep input is accepted, want a refusal")
		}

		l.struck <- handsOver
		if got := l.outcome(); got != "done 0" {
			t.Errorf("the parent has ended with %q, want done 0", got)
		}
	})
}

func TestRetryResumesOrderedChildrenThatWereNotYetAwaited(t *testing.T) {
	for refunds, want := range map[bool]string{false: "1 2 3 4", true: "4"} {
		synctest.Test(t, func(t *testing.T) {
			var got receiver
			child := flow.Define("child", got.put, oneKey)
			batch := flow.Define("w", func(ctx context.Context, numbers []int) (n int, err error) {
				children := make([]flow.Child[int], len(numbers))
				for i := 0; i < len(numbers) && err == nil; i++ {
					children[i], err = child.Spawn(ctx, numbers[i])
				}
				for i := 0; i < len(numbers) && err == nil; i++ {
					_, err = flow.Select(ctx, flow.Forever, children[i].Into(&n))
				}
				if refunds && len(numbers) > 1 && errors.Is(err, flow.ErrFailed) {
					err = errors.Join(err, do("refund", func(context.Context) error { return nil })(ctx))
				}
				return n, err
			})

			l := newLab(t, 1, nil, child, batch)
			l.must(batch.Start(t.Context(), "monday", []int{1, 2, 3}))
			time.Sleep(time.Second)
			l.must(batch.Start(t.Context(), "tuesday", []int{4}))
			time.Sleep(time.Second)

			got.isMended.Store(true)
			l.master().GatherRetries()
			l.must(l.master().Retry(t.Context(), named("tuesday")))
			l.must(l.master().Retry(t.Context(), named("monday")))
			l.must(l.master().AdmitRetries(t.Context()))
			got.expectAfter(t, time.Minute, want)
		})
	}
}
