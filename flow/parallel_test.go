package flow_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
)

// group runs the parts at once as errgroup.WithContext does: the first error cancels the others, and is returned.
func group(ctx context.Context, parts ...func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var all sync.WaitGroup
	for _, part := range parts {
		all.Go(func() {
			if err := part(ctx); err != nil {
				cancel(err)
			}
		})
	}
	all.Wait()
	return context.Cause(ctx)
}

// do runs a step without a result.
func do(ctx context.Context, name string, fn func(context.Context) error) error {
	_, err := flow.Step(ctx, name, func(ctx context.Context) (any, error) { return nil, fn(ctx) })
	return err
}

// outcomeOf returns the outcome of one run of fn, in which no step may fail.
func outcomeOf(t *testing.T, fn func(context.Context) (string, error), options ...flow.Option) (string, error) {
	t.Helper()
	options = append([]flow.Option{flow.Attempts(1)}, options...)
	w := flow.Define("w", func(ctx context.Context, _ int) (string, error) { return fn(ctx) }, options...)
	cluster(t, 1, w)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := w.Start(ctx, "1", 0); err != nil {
		t.Fatal(err)
	}
	return w.Wait(ctx, "1")
}

func TestSleepDoesNotCancelAParallelStep(t *testing.T) {
	began := make(chan struct{})
	begin := sync.OnceFunc(func() { close(began) })
	_, err := outcomeOf(t, func(ctx context.Context) (string, error) {
		return "", group(ctx, func(ctx context.Context) error {
			<-began
			return flow.Sleep(ctx, 2*time.Second)
		}, func(outer context.Context) error {
			return do(outer, "upload", func(ctx context.Context) error {
				begin()
				<-outer.Done()
				select {
				case <-ctx.Done():
				case <-time.After(100 * time.Millisecond):
				}
				return ctx.Err()
			})
		})
	})
	if err != nil {
		t.Error(err)
	}
}

// The sleep makes the function replay the group once the refund has completed.
func TestPermanentErrorInAGroupReachesTheRefund(t *testing.T) {
	began := make(chan struct{})
	var refunds atomic.Int32
	_, err := outcomeOf(t, func(ctx context.Context) (string, error) {
		failure := group(ctx, func(ctx context.Context) error {
			return do(ctx, "hotel", func(context.Context) error { <-began; return flow.Permanent(errors.New("full")) })
		}, func(ctx context.Context) error {
			return do(ctx, "flight", func(ctx context.Context) error { close(began); <-ctx.Done(); return ctx.Err() })
		})
		err := do(ctx, "refund", func(context.Context) error { refunds.Add(1); return nil })
		return "", errors.Join(failure, err, flow.Sleep(ctx, 2*time.Second))
	})
	if !errors.Is(err, flow.ErrFailed) || !strings.HasSuffix(err.Error(), "full") || refunds.Load() != 1 {
		t.Errorf("%d refunds, and %v", refunds.Load(), err)
	}
}

func TestRunIsNotDoneWithoutAStepThatItLeftBehind(t *testing.T) {
	_, err := outcomeOf(t, func(ctx context.Context) (string, error) {
		began := make(chan struct{})
		begin := sync.OnceFunc(func() { close(began) })
		go func() {
			defer begin()
			_ = do(ctx, "mail", func(context.Context) error { begin(); return errors.New("down") })
		}()
		<-began
		return "", nil
	}, flow.Attempts(1000), flow.Backoff(900*time.Millisecond))
	if !errors.Is(err, flow.ErrGivenUp) || !strings.Contains(err.Error(), "without waiting for the step mail") {
		t.Errorf("Wait has returned %v", err)
	}
}

func TestLoopThatIgnoresTheSuspensionEnds(t *testing.T) {
	_, err := outcomeOf(t, func(ctx context.Context) (string, error) {
		for flow.Sleep(ctx, 2*time.Second) != nil && t.Context().Err() == nil {
			time.Sleep(time.Millisecond)
		}
		return "", nil
	})
	if err != nil {
		t.Error(err)
	}
}

func TestKeyWithTheContextOfTheWorkflow(t *testing.T) {
	got, err := outcomeOf(t, func(ctx context.Context) (string, error) {
		key, err := flow.Step(ctx, "charge", func(context.Context) (string, error) { return flow.Key(ctx), nil })
		return fmt.Sprintf("%q %q", key, flow.Key(ctx)), err
	})
	if want := `"w/1/charge#1" ""`; got != want || err != nil {
		t.Errorf("%s, %v, want %s", got, err, want)
	}
}

func TestResultOfASuspendedCallIsIgnored(t *testing.T) {
	w := flow.Define("w", func(ctx context.Context, _ int) (float64, error) {
		_ = flow.Sleep(ctx, 2*time.Second)
		count, _ := flow.Step(ctx, "count", func(context.Context) (float64, error) { return 2, nil })
		return 1 / count, nil
	})
	cluster(t, 1, w)
	if err := w.Start(t.Context(), "1", 0); err != nil {
		t.Fatal(err)
	}
	if got, err := w.Wait(t.Context(), "1"); got != 0.5 {
		t.Errorf("the run returns %v, %v; want 0.5", got, err)
	}
}

// A program that shadows its context with that of an errgroup calls its refund with a cancelled one.
func TestRefundWithTheContextOfTheGroupIsNotSkipped(t *testing.T) {
	var refunds atomic.Int32
	_, err := outcomeOf(t, func(ctx context.Context) (string, error) {
		ctx, cancel := context.WithCancelCause(ctx)
		failure := do(ctx, "hotel", func(context.Context) error { return flow.Permanent(errors.New("full")) })
		cancel(failure)
		return "", errors.Join(failure, do(ctx, "refund", func(context.Context) error { refunds.Add(1); return nil }))
	})
	if !errors.Is(err, flow.ErrFailed) || refunds.Load() != 1 {
		t.Errorf("%d refunds, and %v", refunds.Load(), err)
	}
}

// The worker collects its errors, and takes more than 2 s to work through the items of a suspended call.
func TestSlowWorkerIsNotEnded(t *testing.T) {
	var calls, returns atomic.Int32
	_, err := outcomeOf(t, func(ctx context.Context) (string, error) {
		calls.Add(1)
		result := make(chan error)
		go func() {
			err := flow.Sleep(ctx, 2*time.Second)
			for item := range 13 {
				if err = errors.Join(err, do(ctx, fmt.Sprint("send ", item), nothing)); err != nil && item == 10 {
					time.Sleep(2100 * time.Millisecond)
				}
			}
			returns.Add(1)
			result <- err
		}()
		return "", <-result
	})
	if err != nil || calls.Load() != returns.Load() {
		t.Errorf("%d of %d workers have returned, and %v", returns.Load(), calls.Load(), err)
	}
}

func nothing(context.Context) error { return nil }

func TestRunResumesAlthoughItWaitsForAnEndedGoroutine(t *testing.T) {
	_, err := outcomeOf(t, func(ctx context.Context) (string, error) {
		result := make(chan string)
		go func() {
			for flow.Sleep(ctx, 2*time.Second) != nil {
				time.Sleep(time.Millisecond)
			}
			result <- ""
		}()
		select {
		case <-result:
		case <-t.Context().Done():
		}
		return "", nil
	})
	if err != nil {
		t.Error(err)
	}
}
