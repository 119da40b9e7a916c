package main

import (
	"context"
	"errors"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func init() {
	handle("payments", func(d delivery) error { return d.chargeAndShip(call.succeed) }, profiler.Remember(ages))

	handle("returns", func(d delivery) error {
		err := d.chargeAndShip(refuse)
		return errors.Join(err, profiler.Undo(d.ctx, "refund", "", func(ctx context.Context, key string) error {
			_, err := call{d.workflow, profiler.ID(ctx), "refund", key, "kettle"}.hang()
			return err
		}))
	})
}
