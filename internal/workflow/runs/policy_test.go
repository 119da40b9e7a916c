package runs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/effort"
	"github.com/interlok-ha/interlok-ha/test/findings"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func define(name string, code part, options ...flow.Option) *flow.Workflow[int, int] {
	return flow.Define(name, func(ctx context.Context, _ int) (int, error) { return 0, code(ctx) }, options...)
}

func do(name string, fn part, options ...flow.StepOption) part {
	return func(ctx context.Context) error {
		_, err := flow.Step(ctx, name, func(ctx context.Context) (any, error) { return nil, fn(ctx) }, options...)
		return err
	}
}

func hang(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }

func (l *lab) must(err error) {
	if l.t.Helper(); err != nil {
		l.t.Fatal(err)
	}
}

func (l *lab) expectProblem(text string, want bool) {
	l.t.Helper()
	problems := l.master().Problems()
	if strings.Contains(fmt.Sprint(problems)+findings.Whole(problems...), text) != want {
		l.t.Errorf("the problems are %v; %q among them should be %v", problems, text, want)
	}
}

func TestMapMatchesItsItems(t *testing.T) {
	type person struct{ name string }
	pay := func(people ...person) part {
		return func(ctx context.Context) error {
			paid, err := flow.Map(ctx, people, 2, func(ctx context.Context, p person) (string, error) {
				key, err := flow.Step(ctx, "pay", func(ctx context.Context) (string, error) {
					return p.name + strings.TrimPrefix(flow.Key(ctx), "w/1/pay"), nil
				})
				return key, cmp.Or(err, nap(ctx))
			})
			return cmp.Or(err, flow.Permanent(errors.New(fmt.Sprint(paid))))
		}
	}
	for want, people := range map[string][]person{
		"[c#1.3.1 a#1.1.1 b#1.2.1]":     {{"c"}, {"a"}, {"b"}},
		"3 items, of which 2 are among": {{"x"}, {"a"}, {"b"}},
		"the limit is 10000":            make([]person, 10_001),
	} {
		synctest.Test(t, func(t *testing.T) {
			l, _, deploy := deployed(t, pay(person{"a"}, person{"b"}, person{"c"}))
			time.Sleep(time.Second)
			deploy(pay(people...))
			l.expect(&ledger{}, want, "")
		})
	}
}

func TestSlowReplayGoesOnWhetherOrNotTheCodeHasChanged(t *testing.T) {
	for _, changed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var s ledger
			l, _, _ := deployed(t, func(ctx context.Context) error {
				var g errgroup.Group
				g.Go(func() error {
					return do("first", func(context.Context) error {
						time.Sleep(20 * time.Second)
						return errors.New("no answer")
					}, flow.Backoff(time.Minute))(ctx)
				})
				time.Sleep(10 * time.Second)
				g.Go(func() error { return s.step("second", nil)(ctx) })
				return g.Wait()
			})
			if time.Sleep(30 * time.Second); changed {
				rec, _ := l.master().store.load("flow/w/1")
				rec.Code = "earlier"
				_, err := l.master().store.save(rec)
				l.must(err)
			}
			l.expect(&s, "has failed 2 times", "second#1")
		})
	}
}

func TestResultOfAStepThatOutlivesItsRunIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s ledger
		slow := do("slow", func(context.Context) error { time.Sleep(time.Minute); return nil })
		l, _, deploy := deployed(t, all(slow, do("bad", hang, flow.Timeout(time.Second))))
		l.expect(&s, "given-up", "")
		time.Sleep(2 * time.Minute)
		deploy(all(s.step("slow", nil), s.step("bad", nil)))
		l.must(l.master().Retry(t.Context(), named("1")))
		l.expect(&s, "done", "bad#1.2.1")
	})
}

func TestDeadlineAroundSleepsDoesNotStopTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _, _ := deployed(t, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, 90*time.Second)
			defer cancel()
			return seq(nap, nap, nap)(ctx)
		})
		l.expect(&ledger{}, "done", "")
	})
}

func TestCancelledRunCompensatesDespiteAFaultAtEachWrite(t *testing.T) {
	for write := 0; write < 20; write += system.Count(3, 1) {
		for _, how := range []string{diesKeeping, diesLosing, programDies, handsOver} {
			synctest.Test(t, func(t *testing.T) {
				var s ledger
				var undone atomic.Bool
				book := do("book", func(context.Context) error { return nil })
				undo := do("undo", func(context.Context) error { undone.Store(true); return nil }, flow.Compensation())
				l := newLab(t, 1, map[int]string{write: how}, define("w", func(ctx context.Context) error {
					err := seq(book, all(nap, nap), s.step("ship", nil))(ctx)
					if errors.Is(err, flow.ErrCancelled) {
						return errors.Join(err, undo(ctx))
					}
					return err
				}, flow.ReturnCancelled()))
				l.start("0")
				time.Sleep(20 * time.Second)
				l.insist(func(ctx context.Context, e *Engine) bool {
					rec, _, _ := e.Read(named("1"))
					return e.Leads() && (rec.Cancelling || e.Cancel(ctx, named("1")) == nil)
				})
				if l.expect(&s, "cancelled", ""); !undone.Load() {
					t.Errorf("%s at write %d: nothing was undone", how, write)
				}
			})
		}
	}
}

func TestStepAfterACancelHasToBeACompensation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s ledger
		code := func(ctx context.Context) error { return errors.Join(nap(ctx), s.step("ship", nil)(ctx)) }
		l := newLab(t, 1, nil, define("w", code, flow.ReturnCancelled()))
		l.start("0")
		time.Sleep(time.Second)
		for _, want := range []string{"given-up it calls ship#1 after its cancel", "cancelled it was"} {
			l.must(l.master().Cancel(t.Context(), named("1")))
			l.expect(&s, want, "")
		}
	})
}

func TestRetryReachesOnlyAChildThatIsStillNeeded(t *testing.T) {
	for want, failure := range map[string]error{"done": errors.New("no"), "failed": flow.Permanent(errors.New("no"))} {
		synctest.Test(t, func(t *testing.T) {
			var s ledger
			var calls atomic.Int32
			child := define("é", func(context.Context) error {
				if calls.Add(1) == 1 {
					return failure
				}
				return nil
			}, flow.Attempts(1))
			l := newLab(t, 1, nil, child, define("w", func(ctx context.Context) error {
				_, err := child.Call(ctx, 0)
				return errors.Join(err, s.step("é", nil)(ctx))
			}))
			l.start("0")
			time.Sleep(time.Second)
			l.must(l.master().Retry(t.Context(), named("1")))
			l.expect(&s, want, "%C3%A9#1")
		})
	}
}

func TestKeysOfStoredRunsStay(t *testing.T) {
	rec := Record{Message: codec.Envelope{ID: "flow/w/é%"}}
	stored := rec.stepKey("a#1")
	rec.ASCIIKeys = true
	key := rec.stepKey("a#1")
	parent, _ := parentOf("flow/c/" + key)
	if stored != "w/é%/a#1" || key != "/w/%C3%A9%25/a#1" || parent != rec.Message.ID {
		t.Errorf("the keys are %q and %q, with the parent %q; want a plain and an encoded key, with the parent %q",
			stored, key, parent, rec.Message.ID)
	}
}

func TestHungStepBecomesAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := define("w", all(do("send", hang)), flow.Concurrency(1))
		l := newLab(t, 1, nil, w)
		l.start("0")
		time.Sleep(2 * blockedAfter)
		l.must(w.Start(t.Context(), "2", 0))
		l.expectProblem("workflow", false)
		time.Sleep(2 * blockedAfter)
		l.expectProblem("workflow", false)
		if advice := fmt.Sprint(l.master().Advice()); !strings.Contains(advice, "wait for a slot") {
			t.Errorf("the advice is %s", advice)
		}
		time.Sleep(longStep)
		l.expectProblem("wait for a slot", true)
		l.expectProblem(`The step "send"`, true)
	})
}

func TestSlotWithoutAnOpenStepIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := flow.Define("w", func(ctx context.Context, n int) (int, error) {
			return 0, []part{do("send", hang), hang, hang}[n](ctx)
		}, flow.Concurrency(2))
		l := newLab(t, 1, nil, w)
		for n := range 3 {
			l.must(w.Start(t.Context(), strconv.Itoa(n), n))
		}
		time.Sleep(2 * blockedAfter)
		l.expectProblem("wait for a slot", true)
	})
}

func TestFencedStepOfTheHooksIsNamedAndCanTimeOut(t *testing.T) {
	a, _ := pair(t, nil)
	p := a.profiler
	ctx, workflow, _ := p.Workflow("orders", profiler.Again()).Begin(t.Context(), "o-1")
	defer workflow.End(nil)
	ctx, step, _ := p.Producer("publish", profiler.Fence(), profiler.Timeout(time.Hour)).Begin(ctx, "o-1")
	defer step.End(nil)
	if _, ok := ctx.Deadline(); !ok || ctx.Err() != nil {
		t.Errorf("the step has no deadline, or has ended: %v", context.Cause(ctx))
	}
	if got := fmt.Sprint(a.overdueHookFindings(-time.Second)); !strings.Contains(got, `"publish"`) ||
		len(a.Problems()) > 0 {
		t.Errorf("the open steps are %s and the problems %v; want the step publish and no problem", got, a.Problems())
	}
}

func TestWaitingRunsHoldNothingAndLeaveRoomForAChild(t *testing.T) {
	effort.Bulky(t)
	synctest.Test(t, func(t *testing.T) {
		const paid = flow.Signal[int]("paid")
		child := define("c", seq())
		w := define("w", func(ctx context.Context) error {
			_, err := paid.Receive(ctx, flow.Forever)
			if err == nil {
				_, err = child.Call(ctx, 0)
			}
			return err
		})
		l := newLab(t, 1, nil, w, child)
		before := runtime.NumGoroutine()
		for i := range labInFlight {
			l.must(w.Start(t.Context(), strconv.Itoa(i), 0))
		}
		time.Sleep(time.Second)
		if more := runtime.NumGoroutine() - before; more > 20 || l.master().current().busy() {
			t.Errorf("%d more goroutines, or a slot is taken", more)
		}
		if err := w.Start(t.Context(), "more", 0); !errors.Is(err, flow.ErrFull) {
			t.Errorf("the cache is not full: %v", err)
		}
		l.must(paid.Send(t.Context(), w, "1", "k", 0))
		l.expect(&ledger{}, "done", "")
	})
}

func TestLoopOverChildrenIsNotReplayedForEach(t *testing.T) {
	children := system.Count(200, 1000)
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		child := define("c", do("a", seq()))
		l := newLab(t, 1, nil, child, define("w", func(ctx context.Context) (err error) {
			for i := 0; i < children && err == nil; i++ {
				calls.Add(1)
				_, err = child.Call(ctx, i)
			}
			return err
		}))
		l.start("0")
		if l.expect(&ledger{}, "done", ""); int(calls.Load()) > 2*children {
			t.Errorf("%d calls for %d children", calls.Load(), children)
		}
	})
}

func TestRetryLeavesTheChildOfARunThatHasCompensated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s ledger
		child := define("c", seq(nap, s.step("ship", nil)))
		l := newLab(t, 1, nil, child, define("w", func(ctx context.Context) error {
			_, err := child.Call(ctx, 0)
			return errors.Join(err, do("refund", seq(), flow.Compensation())(ctx))
		}, flow.ReturnCancelled()))
		l.start("0")
		time.Sleep(time.Second)
		l.must(l.master().Cancel(t.Context(), named("1")))
		l.expect(&s, "cancelled", "")
		l.must(l.master().Retry(t.Context(), named("1")))
		time.Sleep(2 * time.Minute)
		l.expect(&s, "cancelled", "")
	})
}

func TestCancelIsKeptOnlyAfterACompensation(t *testing.T) {
	cancel := Event{Type: EventError, Step: "ship#1", Permanent: true, Error: codec.WordRun(record.RunCancelled)}
	step, retry := Event{Type: EventCompleted, Step: "refund#1"}, Event{Type: EventRetried}
	if !KeepsCancel([]Event{cancel, step, retry}) {
		t.Error("a compensated run is said to go on")
	}
	if KeepsCancel([]Event{cancel}) || KeepsCancel([]Event{cancel, retry, step}) {
		t.Error("a run that has undone nothing is said to keep its cancel")
	}
}
