package flow_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/hatest"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func cluster(t *testing.T, n int, workflows ...flow.Definition) *hatest.Cluster {
	t.Helper()
	system.Test(t)
	t.Parallel()
	return hatest.New(t, n, ha.Config{Lease: 3 * time.Second, Workflows: workflows}, nil)
}

// With a quorum and without, the next master repeats only the step that was in progress.
func TestRunOutlivesItsMaster(t *testing.T) {
	for _, n := range []int{2, 3} {
		t.Run(fmt.Sprint(n, " instances"), func(t *testing.T) {
			var mu sync.Mutex
			var keys []string
			shipping := make(chan struct{})
			effect := func(ctx context.Context) (int, error) {
				mu.Lock()
				keys = append(keys, flow.Key(ctx))
				count := len(keys)
				mu.Unlock()
				if count == 2 {
					close(shipping)
					<-ctx.Done()
				}
				return count, ctx.Err()
			}
			orders := flow.Define("orders", func(ctx context.Context, in int) ([3]int, error) {
				charged, err := flow.Step(ctx, "charge", effect)
				if err != nil {
					return [3]int{}, err
				}
				shipped, err := flow.Step(ctx, "ship", effect)
				return [3]int{in, charged, shipped}, err
			})
			c := cluster(t, n, orders)
			if err := orders.Start(t.Context(), "o-17", 7); err != nil {
				t.Fatal(err)
			}
			<-shipping
			c.Master().Crash()
			got, err := orders.Wait(t.Context(), "o-17")
			want := "orders/o-17/charge#1 orders/o-17/ship#1 orders/o-17/ship#1"
			if err != nil || got != [3]int{7, 1, 3} || strings.Join(keys, " ") != want {
				t.Errorf("%v, %v, with the keys %q", got, err, keys)
			}
		})
	}
}

func TestErrorsOfGo(t *testing.T) {
	errDeclined := errors.New("declined")
	step := func(ctx context.Context, fn func(context.Context) (any, error)) (any, error) {
		return flow.Step(ctx, "a", fn)
	}
	w := flow.Define("w", func(ctx context.Context, how string) (any, error) {
		switch how {
		case "permanent":
			_, err := step(ctx, func(context.Context) (any, error) {
				return nil, flow.Permanent(fmt.Errorf("card 7: %w", errDeclined))
			})
			return nil, fmt.Errorf("known: %v: %s", errors.Is(err, errDeclined), err.Error())
		case "panic":
			return step(ctx, func(context.Context) (any, error) { panic("oh") })
		case "nested":
			return step(ctx, func(ctx context.Context) (any, error) { return nil, flow.Sleep(ctx, 1) })
		case "nested with the outer context":
			return step(ctx, func(context.Context) (any, error) {
				return flow.Step(ctx, "b", func(context.Context) (any, error) { return 0, nil })
			})
		case "channel":
			return step(ctx, func(context.Context) (any, error) { return make(chan int), nil })
		case "ignored":
			_ = flow.Sleep(ctx, time.Hour)
			return step(ctx, func(context.Context) (any, error) { t.Error("a step ran during a sleep"); return 0, nil })
		}
		return nil, errors.New("its own error")
	}, flow.Attempts(2), flow.Backoff(time.Millisecond))
	cluster(t, 1, w)
	if err := w.Start(t.Context(), "ignored", "ignored"); err != nil {
		t.Fatal(err)
	}
	for how, want := range map[string]struct {
		is   error
		says string
	}{
		"permanent": {errDeclined, "has failed: known: true: card 7: declined"},
		"panic":     {flow.ErrGivenUp, "failed 2 times, the last time with: panic: oh"},
		"nested":    {flow.ErrGivenUp, "Sleep was called within the step"},
		"channel":   {flow.ErrGivenUp, "cannot be stored as JSON"},
		"own":       {flow.ErrGivenUp, "the workflow has failed 2 times"},

		"nested with the outer context": {flow.ErrGivenUp, "b was called within another step"},
	} {
		if err := w.Start(t.Context(), how, how); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Wait(t.Context(), how); !errors.Is(err, want.is) || !strings.Contains(err.Error(), want.says) {
			t.Errorf("%s: %v, want %q", how, err, want.says)
		}
	}
	if _, err := w.Wait(t.Context(), "never"); !errors.Is(err, flow.ErrUnknown) {
		t.Errorf("an unknown id: %v", err)
	}
}

func TestInvalidDefinitions(t *testing.T) {
	fn := func(context.Context, int) (int, error) { return 0, nil }
	for says, w := range map[string]flow.Definition{
		"must be a time.Time": flow.Define("w", fn, flow.Schedule("@daily", "UTC")),
		"Attempts must be":    flow.Define("w", fn, flow.Attempts(0)),
		"slash":               flow.Define("a/b", fn),
	} {
		_, err := ha.Join(t.Context(), ha.Config{Workflows: []flow.Definition{w}})
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%v, want %q", err, says)
		}
	}
	t.Setenv("INTERLOK_HA_SOCKET", "")
	if err := flow.Define("w", fn).Start(t.Context(), "1", 1); !strings.Contains(fmt.Sprint(err), "Config.Workflows") {
		t.Errorf("a workflow that no instance has: %v", err)
	}
}

// The awaited run cannot end during a hand-over. What the step makes of that error must not count.
func TestWaitInAStepEndsWithTheHandOver(t *testing.T) {
	child := flow.Define("child", func(ctx context.Context, _ int) (int, error) {
		return 0, flow.Sleep(ctx, time.Hour)
	})
	waits, ended := make(chan struct{}, 9), make(chan error, 9)
	parent := flow.Define("parent", func(ctx context.Context, _ int) (int, error) {
		return flow.Step(ctx, "call", func(ctx context.Context) (int, error) {
			if err := child.Start(ctx, "1", 0); err != nil {
				return 0, err
			}
			waits <- struct{}{}
			_, err := child.Wait(ctx, "1")
			ended <- errors.Join(err, ctx.Err())
			return 0, nil
		})
	})
	c := cluster(t, 2, parent, child)
	if err := parent.Start(t.Context(), "1", 0); err != nil {
		t.Fatal(err)
	}
	<-waits
	c.Master().Stop()
	if err := <-ended; !errors.Is(err, flow.ErrSuspended) || errors.Is(err, context.Canceled) {
		t.Errorf("Wait has returned %v", err)
	}
	select {
	case <-waits:
	case <-time.After(time.Minute):
		t.Error("the next master has not repeated the step")
	}
}
