// Package shop has the handler from docs/hooks.md, with a carrier that can fail or be slow.
package shop

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

// Fulfil charges an order, and ships it.
func Fulfil(ctx context.Context, order []byte) (receipt string, err error) {
	if len(order) == 0 {
		return "", profiler.Permanent(errors.New("the order is empty"))
	}
	receipt, err = profiler.Effect(ctx, "charge", "", func(_ context.Context, key string) (string, error) {
		fmt.Printf("charging %s with the key %s\n", order, key)
		return "receipt-" + string(order), nil
	})
	if err != nil {
		return "", err
	}
	refund := func(_ context.Context, key string) error {
		fmt.Printf("refunding %s with the key %s\n", order, key)
		return nil
	}
	defer func() {
		if profiler.IsPermanent(err) {
			err = errors.Join(err, profiler.Undo(ctx, "refund", "", refund))
		}
	}()
	_, err = profiler.Effect(ctx, "ship", "", func(ctx context.Context, key string) (any, error) {
		if string(order) == "piano" {
			return nil, profiler.Permanent(errors.New("the carrier takes no pianos"))
		}
		fmt.Printf("shipping %s for %s with the key %s\n", order, receipt, key)
		if os.Remove("carrier-fails-once") == nil {
			return nil, errors.New("the carrier is closed")
		}
		return nil, world.WaitWhile(ctx, "slow-carrier")
	})
	return receipt, err
}
