package runs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
)

type part = func(context.Context) error

// ledger has the keys of the steps that have run.
type ledger struct {
	mu   sync.Mutex
	keys []string
}

func (l *ledger) step(name string, err error) part {
	return func(ctx context.Context) error {
		_, err := flow.Step(ctx, name, func(ctx context.Context) (any, error) {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.keys = append(l.keys, flow.Key(ctx)[strings.LastIndexByte(flow.Key(ctx), '/')+1:])
			return nil, err
		})
		return err
	}
}

func (l *ledger) String() string { return strings.Join(slices.Sorted(slices.Values(l.keys)), " ") }

func seq(parts ...part) part {
	return func(ctx context.Context) (err error) {
		for i := 0; i < len(parts) && err == nil; i++ {
			err = parts[i](ctx)
		}
		return err
	}
}

func all(parts ...part) part {
	return func(ctx context.Context) error { return flow.All(ctx, parts...) }
}

func nap(ctx context.Context) error { return flow.Sleep(ctx, time.Minute) }

// deployed starts a run whose code can be replaced.
func deployed(t *testing.T, first part) (l *lab, w flow.Definition, deploy func(part)) {
	var code atomic.Value
	code.Store(first)
	w = flow.Define("w", func(ctx context.Context, _ int) (int, error) { return 0, code.Load().(part)(ctx) },
		flow.Attempts(2))
	l = newLab(t, 1, nil, w)
	l.start("0")
	return l, w, func(p part) { code.Store(p) }
}

func (l *lab) expect(steps *ledger, outcome, ran string) {
	l.t.Helper()
	if got := l.outcome(); !strings.Contains(got, outcome) || steps.String() != ran {
		l.t.Errorf("%.200s after %q, want %s after %q", got, steps, outcome, ran)
	}
}

func TestMistakesInABranchHaveNoEffect(t *testing.T) {
	var s ledger
	for says, code := range map[string]part{
		"from outside its branch": func(outer context.Context) error {
			return flow.All(outer, func(context.Context) error { return s.step("a", nil)(outer) })
		},
		"a plain goroutine": all(func(ctx context.Context) error {
			done := make(chan error)
			go func() { done <- s.step("a", nil)(ctx) }()
			return <-done
		}),
		"panic: oh": func(ctx context.Context) error {
			_ = flow.All(ctx, func(context.Context) error { panic("oh") })
			return s.step("refund", nil)(ctx)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, _, _ := deployed(t, code)
			l.expect(&s, says, "")
		})
	}
}

func TestChangedCodeMeetsBranches(t *testing.T) {
	var s ledger
	a, b, c := s.step("a", nil), s.step("b", nil), s.step("c", nil)
	for _, k := range []struct {
		before, after part
		outcome, ran  string
	}{
		{all(seq(a, nap), b), all(seq(a, nap, c), b, c), "done", "a#1.1.1 b#1.2.1 c#1.1.1 c#1.3.1"},
		{all(seq(a, nap), b), all(seq(c, nap), b), "does not repeat", "a#1.1.1 b#1.2.1"},
		{seq(all(a, b), nap), seq(all(b, a), nap), "does not repeat", "a#1.1.1 b#1.2.1"},
		{seq(all(a), b, nap), seq(all(a, c), b, nap), "does not repeat", "a#1.1.1 b#1"},
		{seq(a, b, nap), seq(all(a, b), nap), "does not repeat", "a#1 b#1"},
		{seq(all(a, b), nap), seq(a, b, nap), "does not repeat", "a#1.1.1 b#1.2.1"},
		{seq(all(a, b), nap), seq(all(c, a, b), nap), "does not repeat", "a#1.1.1 b#1.2.1"},
		{all(nap, b), all(b, nap), "does not repeat", "b#1.2.1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s.keys = nil
			l, _, deploy := deployed(t, k.before)
			time.Sleep(time.Second)
			deploy(k.after)
			l.expect(&s, k.outcome, k.ran)
		})
	}
}

// A later step of another branch has not handled the error, but a refund has.
func TestRetryRepeatsAnErrorOfABranch(t *testing.T) {
	for _, refunds := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var s ledger
			code := func(failure error) part {
				return func(ctx context.Context) error {
					err := flow.All(ctx, s.step("a", failure), seq(nap, s.step("b", nil)))
					if err != nil && refunds {
						_ = s.step("refund", nil)(ctx)
					}
					return err
				}
			}
			l, _, deploy := deployed(t, code(flow.Permanent(errors.New("no"))))
			l.outcome()
			deploy(code(nil))
			if err := l.master().Retry(t.Context(), named("1")); err != nil {
				t.Fatal(err)
			}
			if refunds {
				l.expect(&s, "failed", "a#1.1.1 b#1.2.1 refund#1")
			} else {
				l.expect(&s, "done", "a#1.1.1 a#1.1.1 b#1.2.1")
			}
		})
	}
}

func TestOperatorsAndChildren(t *testing.T) {
	const child = "w/1/(w)#1"
	for name, act := range map[string]func(context.Context, *lab, *ledger) error{
		"the child is cancelled": func(ctx context.Context, l *lab, s *ledger) error {
			defer l.expect(s, "failed the run has failed: it was cancelled", "")
			return l.master().Cancel(ctx, named(child))
		},
		"the child is removed": func(ctx context.Context, l *lab, s *ledger) error {
			defer l.expect(s, "failed the run has failed: it was removed", "")
			return l.master().entries().Remove(ctx, keyOf(named(child)))
		},
		"the child is removed as its master dies": func(_ context.Context, l *lab, s *ledger) error {
			l.mu.Lock()
			l.log = slices.DeleteFunc(l.log, func(w written) bool { return w.key == keyOf(named(child)) })
			l.mu.Unlock()
			l.struck <- diesKeeping
			l.expect(s, "failed the run has failed: it was removed", "")
			return nil
		},
		"the parent is cancelled and retried": func(ctx context.Context, l *lab, s *ledger) error {
			defer l.expect(s, "done 7", "a#1")
			err := l.master().Cancel(ctx, named("1"))
			time.Sleep(2 * time.Minute)
			l.expect(s, "cancelled", "")
			return errors.Join(err, l.master().Retry(ctx, named("1")))
		},
		"the parent is retried after its child's error": func(ctx context.Context, l *lab, s *ledger) error {
			defer l.expect(s, "done 7", "a#1")
			err := l.master().Cancel(ctx, named(child))
			l.expect(s, "failed", "")
			return errors.Join(err, l.master().Retry(ctx, named("1")))
		},
		"the parent is started anew": func(ctx context.Context, l *lab, s *ledger) error {
			defer l.expect(s, "done 7", "a#1")
			defer l.start("0")
			l.outcome()
			return l.master().entries().Remove(ctx, "flow/w/1")
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			var s ledger
			var w *flow.Workflow[int, int]
			w = flow.Define("w", func(ctx context.Context, depth int) (int, error) {
				if depth == 0 {
					return w.Call(ctx, 1)
				}
				return 7, seq(nap, s.step("a", nil))(ctx)
			}, flow.Concurrency(1))
			l := newLab(t, 1, nil, w)
			l.start("0")
			time.Sleep(time.Second)
			if err := act(t.Context(), l, &s); err != nil || t.Failed() {
				t.Errorf("the case %q has failed, with the error %v; want none", name, err)
			}
		})
	}
}

// No program runs from before the timeout until long afterwards.
func TestTimeoutDependsOnWhenTheSignalCame(t *testing.T) {
	const paid = flow.Signal[int]("paid")
	for at, want := range map[time.Duration]string{50 * time.Second: "5 0", 70 * time.Second: "0 5"} {
		synctest.Test(t, func(t *testing.T) {
			l, w, _ := deployed(t, func(ctx context.Context) error {
				first, _ := paid.Receive(ctx, time.Minute)
				second, _ := paid.Receive(ctx, 0)
				return flow.Permanent(errors.New(fmt.Sprint(first, second)))
			})
			time.Sleep(time.Second)
			l.master().Drain()
			time.Sleep(at)
			early := paid.Send(t.Context(), w, "1", "k", 5)
			time.Sleep(time.Minute)
			l.struck <- handsOver
			l.expect(&ledger{}, want, "")
			again, other := paid.Send(t.Context(), w, "1", "k", 5), paid.Send(t.Context(), w, "1", "other", 5)
			if early != nil || again != nil || !errors.Is(other, flow.ErrUnknown) {
				t.Errorf("the first, repeated and late signal give %v, %v and %v; want nil, nil and ErrUnknown",
					early, again, other)
			}
		})
	}
}

// The next master might lack the signal, and time out instead.
func TestNoStepFollowsASignalThatIsNotCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const paid = flow.Signal[int]("paid")
		var s ledger
		var after time.Duration
		began := time.Now()
		l, w, _ := deployed(t, seq(func(ctx context.Context) error {
			_, err := paid.Receive(ctx, 900*time.Millisecond)
			after = time.Since(began)
			return err
		}, s.step("ship", nil)))
		time.Sleep(200 * time.Millisecond)
		l.slow.Store(int64(500 * time.Millisecond))
		err := paid.Send(t.Context(), w, "1", "k", 5)
		if l.expect(&s, "done", "ship#1"); err != nil || after < 700*time.Millisecond {
			t.Errorf("Send returns %v, and the run goes on after %v; want nil, and at least 700ms", err, after)
		}
	})
}
