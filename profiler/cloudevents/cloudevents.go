package cloudevents

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/cloudevents/sdk-go/v2/client"
	"github.com/cloudevents/sdk-go/v2/event"
	"github.com/cloudevents/sdk-go/v2/protocol"
	cehttp "github.com/cloudevents/sdk-go/v2/protocol/http"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// ID returns an id for an event, "source|id", or "" if the event has no id.
func ID(e event.Event) string {
	if e.ID() == "" {
		return ""
	}
	return e.Source() + "|" + e.ID()
}

// Receiver wraps the event handler fn, so that the profiler records each call as a run of step. The step is
// usually a Workflow. The result is a handler for StartReceiver, and is safe for concurrent use if fn is.
//
// The id argument extracts an event's id; nil means [ID]. If step is nil, nothing is recorded.
//
// If step was made with profiler.Once, fn is not called for duplicates. A duplicate is acknowledged if the original is
// done, and fails if the original is still being processed. Nor is fn called if a profiler.Fence is refused. Over HTTP,
// both failures have the status 503.
func Receiver(
	step *profiler.Step, id func(event.Event) string, fn func(context.Context, event.Event) protocol.Result,
) func(context.Context, event.Event) protocol.Result {
	respond := Responder(step, id, func(ctx context.Context, e event.Event) (*event.Event, protocol.Result) {
		return nil, fn(ctx, e)
	})
	return func(ctx context.Context, e event.Event) protocol.Result {
		_, result := respond(ctx, e)
		return result
	}
}

// Responder is like [Receiver], for a handler that also returns a response event.
func Responder(
	step *profiler.Step, id func(event.Event) string,
	fn func(context.Context, event.Event) (*event.Event, protocol.Result),
) func(context.Context, event.Event) (*event.Event, protocol.Result) {
	if step == nil {
		return fn
	}
	if id == nil {
		id = ID
	}

	process := func(ctx context.Context, e event.Event) (*event.Event, protocol.Result) {
		ctx, span := step.BeginPayload(ctx, id(e), e.Data())
		var err error
		defer span.End(&err)

		if dup := profiler.Duplicate(ctx); dup != nil {
			return nil, sendAgain(dup.Settle())
		}
		if step.Fenced() && ctx.Err() != nil {
			err = context.Cause(ctx)
			return nil, sendAgain(err)
		}

		answer, result := fn(ctx, e)
		err = failureOf(result)
		return answer, result
	}

	return func(ctx context.Context, e event.Event) (*event.Event, protocol.Result) {
		ctx, d := delivery.New(ctx, delivery.Source{Repeats: true, Awaits: true})
		answer, result := process(ctx, e)
		if err := d.Wait(context.WithoutCancel(ctx)); err != nil {
			return nil, sendAgain(err)
		}
		return answer, result
	}
}

// sendAgain gives a refusal the status 503, because the SDK's sender does not retry the 500 of a plain error.
func sendAgain(refusal error) protocol.Result {
	if refusal == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", cehttp.NewResult(http.StatusServiceUnavailable, "send the event again"), refusal)
}

// failureOf returns result as an error, or nil if the sender gets an ACK for it. The CloudEvents SDK represents even
// an ACK as a non-nil error.
func failureOf(result protocol.Result) error {
	acknowledged := protocol.IsACK(result)
	if r, ok := errors.AsType[*cehttp.Result](result); ok { // The SDK responds with this status, whatever r wraps.
		valid := r.StatusCode > 100 && r.StatusCode < 600 // The SDK replaces an invalid status by 200.
		acknowledged = !valid || r.StatusCode/100 == 2
	}

	if acknowledged {
		return nil
	}
	return result
}

// Client wraps c, so that the profiler records each Send and Request as a run of step. The step is usually a
// Producer. Received events are not recorded. If a profiler.Fencer refuses the step, the event is not sent,
// and the result is the Fencer's error. If step is nil, Client returns c. The client is safe for concurrent
// use if c is.
func Client(step *profiler.Step, c client.Client) client.Client {
	if step == nil {
		return c
	}
	return &profiledClient{c, step}
}

// profiledClient is a client that reports each event that it sends.
type profiledClient struct {
	client.Client
	step *profiler.Step
}

func (c *profiledClient) Send(ctx context.Context, e event.Event) protocol.Result {
	return c.do(ctx, e, func(ctx context.Context) protocol.Result { return c.Client.Send(ctx, e) })
}

func (c *profiledClient) Request(ctx context.Context, e event.Event) (answer *event.Event, result protocol.Result) {
	result = c.do(ctx, e, func(ctx context.Context) (r protocol.Result) {
		answer, r = c.Client.Request(ctx, e)
		return r
	})
	return answer, result
}

// do calls send as a run of the step, and returns its result. If the step is refused, send is not called, and the
// result is the reason.
func (c *profiledClient) do(
	ctx context.Context, e event.Event, send func(context.Context) protocol.Result,
) protocol.Result {
	var result protocol.Result
	sent := false
	ctx = delivery.WithoutProducerCheck(ctx)
	refused := c.step.Do(ctx, cmp.Or(profiler.ID(ctx), ID(e)), func(ctx context.Context) error {
		sent = true
		result = send(ctx)
		return failureOf(result)
	})

	if !sent {
		return fmt.Errorf("send event: %w", refused)
	}
	return result
}
