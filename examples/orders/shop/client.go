package shop

import (
	"context"
	"errors"
	"fmt"
	"net/rpc"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// Client is an RPC client for a source and a sink. It is safe for concurrent use.
type Client struct{ source, sink *rpc.Client }

// Dial connects to the source and to the sink. The two addresses may be equal.
func Dial(source, sink string) (*Client, error) {
	c := &Client{}
	var err error
	if c.source, err = rpc.Dial(network(source), source); err != nil {
		return nil, fmt.Errorf("cannot reach the source: %w", err)
	}
	if c.sink, err = rpc.Dial(network(sink), sink); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot reach the sink: %w", err), c.source.Close())
	}
	return c, nil
}

// Close closes both connections. Pending calls return an error.
func (c *Client) Close() error { return errors.Join(c.source.Close(), c.sink.Close()) }

// Attach registers the caller as the current master with the sink and the source. The sink comes first, so
// that the old master can no longer write when the source redelivers the unacknowledged orders.
func (c *Client) Attach(a Attachment) error {
	var stale bool
	if err := c.sink.Call("Sink.See", a.Token, &stale); err != nil {
		return fmt.Errorf("cannot send the fencing token to the sink: %w", err)
	}

	if !stale {
		if err := c.source.Call("Source.Attach", a, &stale); err != nil {
			return fmt.Errorf("cannot register with the order source: %w", err)
		}
	}
	return staleness(stale)
}

// Leave notifies the source that this master has stopped working.
func (c *Client) Leave(a Attachment) error {
	var none bool
	if err := c.source.Call("Source.Leave", a, &none); err != nil {
		return fmt.Errorf("cannot notify the order source that this master has stopped: %w", err)
	}
	return nil
}

// Take fetches the next order. ok is false if none arrives within a short time, or if ctx ends first. An
// order that arrives too late is not lost: the source redelivers it to the next master.
func (c *Client) Take(ctx context.Context, token string) (o Order, ok bool, err error) {
	t := &Taking{}
	call := c.source.Go("Source.Take", token, t, make(chan *rpc.Call, 1))
	select {
	case <-call.Done:
	case <-ctx.Done():
		return o, false, nil
	}

	if call.Error != nil {
		return o, false, fmt.Errorf("cannot fetch an order: %w", call.Error)
	}
	return t.Order, t.OK, staleness(t.Stale)
}

// Ack acknowledges an order, which removes it from the source's queue.
func (c *Client) Ack(token string, number int) error {
	var stale bool
	if err := c.source.Call("Source.Ack", Acking{token, number}, &stale); err != nil {
		return fmt.Errorf("cannot acknowledge order %d: %w", number, err)
	}
	return staleness(stale)
}

// Write sends a request to the sink, unless ctx has already ended. A request cannot be cancelled once it is
// sent, so Write then waits for the answer regardless of ctx.
func (c *Client) Write(ctx context.Context, w Write) (v Verdict, err error) {
	// Check the lease directly. If the process was frozen, it may have expired before ctx.Err reports it.
	if end, ok := profiler.Lease(ctx); ok && !time.Now().Before(end) {
		return "", context.DeadlineExceeded
	}
	if err := ctx.Err(); err != nil {
		return "", err
	}

	if err := c.sink.Call("Sink.Write", w, &v); err != nil {
		return "", fmt.Errorf("cannot %s order %s: %w", w.Effect, w.ID, err)
	}
	return v, staleness(v == Stale)
}

func staleness(stale bool) error {
	if stale {
		return ErrStale
	}
	return nil
}
