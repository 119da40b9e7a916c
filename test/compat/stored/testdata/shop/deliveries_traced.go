package main

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// A message of hampers has labels, and the times of a step and of its effects.
func init() {
	handle("hampers", func(d delivery) error {
		profiler.Label(d.ctx, "order", "42")
		profiler.Label(d.ctx, "customer", "Zoë")

		err := connect().Step(profiler.Service, "weigh").Do(d.ctx, "", func(context.Context) error {
			time.Sleep(time.Millisecond)
			return nil
		})
		if err != nil {
			return err
		}
		return d.chargeAndShip(call.hang)
	})
}
