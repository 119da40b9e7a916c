package flow_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
)

// The refund is resumed in a second attempt, in which the error comes back at once and the group lags behind.
func TestStepThatAGroupHasSkippedDoesNotRunAfterTheRefundHasBegun(t *testing.T) {
	soldOut := func(context.Context) error { return flow.Permanent(errors.New("sold out")) }
	inStep := func(ctx context.Context) error { return do(ctx, "reserve", soldOut) }
	for name, c := range map[string]struct {
		reserve func(context.Context) error
		crash   bool
	}{
		"the refund fails once":           {inStep, false},
		"the master dies in the refund":   {inStep, true},
		"the error is the function's own": {soldOut, true},
	} {
		t.Run(name, func(t *testing.T) {
			var refunds atomic.Int32
			refunding := make(chan struct{})
			refund := func(ctx context.Context) (any, error) {
				if refunds.Add(1) > 1 {
					return nil, nil
				}
				if close(refunding); c.crash {
					<-ctx.Done()
				}
				return nil, errors.New("no answer")
			}
			w := flow.Define("w", func(ctx context.Context, _ int) (any, error) {
				failure := group(ctx, func(ctx context.Context) error {
					err := c.reserve(ctx)
					// In the resumed attempt this part is slow to return its error, so the group is cancelled late.
					time.Sleep(time.Duration(refunds.Load()) * 1500 * time.Millisecond)
					return err
				}, func(ctx context.Context) error {
					return do(ctx, "ship", func(ctx context.Context) error {
						if refunds.Load() > 0 {
							t.Error("the order is shipped after its refund")
						}
						<-ctx.Done()
						return ctx.Err()
					})
				})
				_, err := flow.Step(ctx, "refund", refund, flow.Backoff(1500*time.Millisecond))
				return nil, errors.Join(err, failure)
			})
			instances := cluster(t, 2, w)
			if err := w.Start(t.Context(), "1", 0); err != nil {
				t.Fatal(err)
			}
			if <-refunding; c.crash {
				instances.Master().Crash()
			}
			if _, err := w.Wait(t.Context(), "1"); !errors.Is(err, flow.ErrFailed) || refunds.Load() != 2 {
				t.Errorf("after %d tries of the refund: %v", refunds.Load(), err)
			}
		})
	}
}

// A developer replaces a refund that keeps failing. It has not completed, so the function need not reach it.
func TestRefundWithoutAnOutcomeCanBeRenamed(t *testing.T) {
	var name atomic.Value
	name.Store("refund")
	_, err := outcomeOf(t, func(ctx context.Context) (string, error) {
		_ = do(ctx, "reserve", func(context.Context) error { return flow.Permanent(errors.New("sold out")) })
		return "", do(ctx, name.Load().(string), func(context.Context) error {
			if name.Swap("voucher") == "refund" {
				return errors.New("no answer")
			}
			return nil
		})
	}, flow.Attempts(2), flow.Backoff(1500*time.Millisecond))
	if err != nil {
		t.Error(err)
	}
}

// In a later attempt the error comes back at once, so a goroutine that heeds its group misses its completed step.
func TestRefundResumesAlthoughItsGroupEndsEarlier(t *testing.T) {
	var tries atomic.Int32
	packed := make(chan struct{})
	_, err := outcomeOf(t, func(ctx context.Context) (string, error) {
		_ = group(ctx, func(ctx context.Context) error {
			return do(ctx, "reserve", func(context.Context) error {
				<-packed
				return flow.Permanent(errors.New("sold out"))
			})
		}, func(ctx context.Context) error {
			if tries.Load() > 0 {
				<-ctx.Done()
				return ctx.Err()
			}
			defer close(packed)
			return do(ctx, "pack", func(context.Context) error { return nil })
		})
		for _, name := range []string{"refund", "mail"} {
			if err := do(ctx, name, func(context.Context) error {
				if name == "refund" && tries.Add(1) == 1 {
					return errors.New("no answer")
				}
				return nil
			}); err != nil {
				return "", err
			}
		}
		return "", nil
	}, flow.Attempts(2), flow.Backoff(1500*time.Millisecond))
	if err != nil {
		t.Error(err)
	}
}
