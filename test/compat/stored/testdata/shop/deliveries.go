package main

import (
	"context"
	"errors"
	"log"
	"strconv"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

var connect = sync.OnceValue(func() *profiler.Profiler {
	p, err := profiler.Connect(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	return p
})

// delivery is the delivery of a message, or one of its effects.
type delivery struct {
	ctx      context.Context
	workflow string
}

// effect calls a receiver in an effect.
func (d delivery) effect(name, argument string, receiver func(call) (string, error)) (string, error) {
	return profiler.Effect(d.ctx, name, "", func(ctx context.Context, key string) (string, error) {
		return receiver(call{d.workflow, profiler.ID(ctx), name, key, argument})
	})
}

// chargeAndShip has an effect that completes, and then one that calls the carrier.
func (d delivery) chargeAndShip(carrier func(call) (string, error)) error {
	receipt, err := d.effect("charge", "kettle", call.succeed)
	if err == nil {
		_, err = d.effect("ship", receipt, carrier)
	}
	return err
}

// handle adds a workflow whose messages are passed to Deliver.
func handle(name string, fn func(d delivery) error, options ...profiler.StepOption) {
	starters[name] = func(ctx context.Context, id string) error {
		return connect().Workflow(name, options...).Deliver(ctx, id, func(ctx context.Context) error {
			return fn(delivery{ctx, name})
		})
	}
}

func refuse(c call) (string, error) { return c.fail(profiler.Permanent(errors.New("no such street"))) }

func timeOut(c call) (string, error) { return c.fail(errors.New("no answer")) }

func init() {
	handle("orders", func(d delivery) error { return d.chargeAndShip(call.hang) })
	handle("refusals", func(d delivery) error { return d.chargeAndShip(refuse) })

	handle("failures", func(d delivery) error {
		return d.chargeAndShip(func(c call) (string, error) { return c.failAtFirst(errors.New("no answer")) })
	})

	// The handler gives up after an effect that may have happened, which leaves a loose end.
	handle("doubts", func(d delivery) error { return profiler.Permanent(d.chargeAndShip(timeOut)) })

	// An optional effect fails, and then the message is declined. That is no loose end.
	handle("declines", func(d delivery) error {
		_, _ = d.effect("track", "kettle", timeOut)
		_, err := d.effect("charge", "kettle", refuse)
		return err
	})

	// A later delivery skips the outer effect, and so never reads the result of the inner one.
	handle("gifts", func(d delivery) error {
		wrapping, err := profiler.Effect(d.ctx, "wrap", "", func(ctx context.Context, _ string) (string, error) {
			return delivery{ctx, d.workflow}.effect("cut-paper", "kettle", call.succeed)
		})
		if err == nil {
			_, err = d.effect("ship", wrapping, call.hang)
		}
		return err
	})

	// The handler begins one effect after the other, until a planned stop refuses one.
	handle("polls", func(d delivery) error {
		if _, err := d.effect("charge", "kettle", call.succeed); err != nil {
			return err
		}

		for n := 0; ; n++ {
			isOver, err := profiler.Effect(d.ctx, "poll", strconv.Itoa(n), func(context.Context, string) (bool, error) {
				if n == 0 && !isFinishing {
					hangs <- profiler.ID(d.ctx)
				}
				time.Sleep(100 * time.Millisecond)
				return isFinishing, nil
			})
			if isOver || err != nil {
				return err
			}
		}
	})
}
