package shop

import (
	"cmp"
	"context"
	"errors"
	"net/rpc"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/profiler"
)

const (
	// retryPause is the time between two deliveries of an order.
	retryPause = 50 * time.Millisecond
	// demotionWait is how long a master whose token is outdated waits for the end of its term.
	demotionWait = 5 * time.Second
)

// Work charges and ships orders on the master, for one term.
type Work struct {
	// Orders is the workflow in which the orders are delivered.
	Orders *profiler.Step
	Market *Client
	// Instance and Token are the master's name and its fencing token.
	Instance, Token string
	// Workers is the number of orders that are processed at once. Zero means 4.
	Workers int
	// Attached is optional. It is called once the source has accepted this master, before the first order.
	Attached func()
	// Done is called, possibly concurrently, for each order that is committed as done.
	Done func(Outcome)
}

// Outcome says what one master has done for an order.
type Outcome struct {
	ID string
	// Charge and Shipment are the sink's answers. The answer for a skipped effect is empty.
	Charge, Shipment Verdict
}

// Run processes orders until ctx ends, or until the source or the sink is gone. It needs no code for a takeover: the
// source delivers each unacknowledged order again, and Effect skips what an earlier master has completed.
func (w *Work) Run(ctx context.Context) error {
	a := Attachment{Token: w.Token, Instance: w.Instance, PID: os.Getpid(), Started: boottime.Now()}
	if err := w.Market.Attach(a); err != nil {
		return ignoreDemotion(ctx, err)
	}
	defer func() { _ = w.Market.Leave(a) }() // if this fails, the next master can still attach

	if w.Attached != nil {
		w.Attached()
	}

	workers, working := errgroup.WithContext(ctx)
	for range cmp.Or(w.Workers, 4) {
		workers.Go(func() error { return w.consume(working) })
	}
	return ignoreDemotion(ctx, workers.Wait())
}

// consume processes one order at a time.
func (w *Work) consume(ctx context.Context) error {
	for ctx.Err() == nil {
		o, ok, err := w.Market.Take(ctx, w.Token)
		if ok {
			err = w.deliver(ctx, o)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deliver tries an order until it is done, and then acknowledges it. If ctx ends first, the next master gets the order.
func (w *Work) deliver(ctx context.Context, o Order) error {
	out := Outcome{ID: o.ID()}
	for {
		err := w.Orders.Deliver(ctx, o.ID(), func(ctx context.Context) error { return w.handle(ctx, o, &out) })
		switch {
		case err == nil:
			w.Done(out)
			return w.Market.Ack(w.Token, o.Number)
		case profiler.IsPermanent(err): // an operator has cancelled the order
			return w.Market.Ack(w.Token, o.Number)
		case errors.Is(err, ErrStale), errors.Is(err, rpc.ErrShutdown):
			return err
		}

		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return nil
		}
	}
}

// handle charges an order and ships it. It notes the sink's answers in out.
func (w *Work) handle(ctx context.Context, o Order, out *Outcome) error {
	_, err := profiler.Effect(ctx, Charge, "", func(ctx context.Context, key string) (_ any, err error) {
		out.Charge, err = w.Market.Write(ctx, Write{ID: o.ID(), Effect: Charge, Key: key, Token: w.Token})
		return nil, err
	})
	if err != nil {
		return err
	}

	_, err = profiler.Effect(ctx, Ship, "", func(ctx context.Context, key string) (_ any, err error) {
		out.Shipment, err = w.Market.Write(ctx, Write{ID: o.ID(), Effect: Ship, Key: key, Token: w.Token})
		return nil, err
	})
	return err
}

// ignoreDemotion returns nil if err only means that another instance is master now, and otherwise err.
func ignoreDemotion(ctx context.Context, err error) error {
	if errors.Is(err, ErrStale) {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(demotionWait):
		}
	}
	return err
}
