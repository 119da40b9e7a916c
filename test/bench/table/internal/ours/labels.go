package main

import (
	"context"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/bench/table/internal/turn"
)

// deliverLabelled delivers the order with this id.
func (l *library) deliverLabelled(id string) error {
	order := turn.OrderOf(id)
	ran := 0
	err := l.labelled[order.Workflow].Deliver(l.ctx, id, func(ctx context.Context) error {
		for name, value := range order.Labels {
			profiler.Label(ctx, name, value)
		}

		_, err := profiler.Effect(ctx, order.Effect, "", func(context.Context, string) (string, error) {
			ran++
			return turn.Receipt, nil
		})
		return err
	})
	return turn.Want("effects", ran, 1, err)
}

func (l *library) storeLabelled(n int) error { return l.deliverLabelled(turn.StoredID(n)) }
