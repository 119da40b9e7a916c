package main

import (
	"context"
	"crypto/rand"
	"errors"
	"log"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// callPartner stands for your calls to the bank and the carrier. Pass them the context and the idempotency key.
func callPartner(_ context.Context, key, request string) (string, error) {
	log.Printf("%s with the key %s", request, key)
	return "receipt-" + rand.Text(), nil
}

// fulfil charges an order, and then ships or refunds it. It is the handler of docs/hooks.md.
func fulfil(ctx context.Context, order []byte) (string, error) {
	if string(order) == "piano" {
		return "", profiler.Permanent(errors.New("we sell no pianos")) // no further try can help
	}

	receipt, err := profiler.Effect(ctx, "charge", "", func(ctx context.Context, key string) (string, error) {
		return callPartner(ctx, key, "charging "+string(order))
	})
	if err != nil {
		return "", err
	}

	_, err = profiler.Effect(ctx, "ship", "", func(ctx context.Context, key string) (string, error) {
		if string(order) == "anvil" {
			return "", profiler.Permanent(errors.New("the carrier takes no anvils"))
		}
		return callPartner(ctx, key, "shipping "+string(order)+" for "+receipt)
	})
	if profiler.IsPermanent(err) {
		err = errors.Join(err, profiler.Undo(ctx, "refund", "", func(ctx context.Context, key string) error {
			_, err := callPartner(ctx, key, "refunding "+receipt)
			return err
		}))
	}
	return receipt, err
}
