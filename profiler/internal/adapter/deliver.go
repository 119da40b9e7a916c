package adapter

import (
	"context"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// The error of a delivery may wrap these errors, which package delivery explains.
var (
	ErrDiffers    = delivery.ErrDiffers
	ErrCancelled  = delivery.ErrCancelled
	ErrUnrecorded = delivery.ErrUnrecorded
	ErrRerun      = delivery.ErrRerun
)

// Declaration is what an adapter says about a message. It is no alias, so that the check of the API sees its fields.
type Declaration delivery.Declaration

// Outcome is the result of a delivery beside its error. [delivery.Outcome] explains the fields.
type Outcome struct {
	Replayed, SetAside, HasFailedEffect bool
	// HasBegun is the last result of [Attempt.HasBegun].
	HasBegun bool
	// Stored is nil unless the message has ended before, and has a reply.
	Stored *Reply
}

// Reply is the answer to a request, which each repetition gets again. A stored one may have lost its body.
type Reply struct {
	Status int
	Body   []byte
}

// Handler is the adapter's function that calls the program's handler.
type Handler func(context.Context, Attempt) error

// Attempt is a delivery in progress.
type Attempt struct{ exchange *delivery.Exchange }

// IsRehearsed reports whether the Handler may be called several times, so that each call needs its own input.
func (a Attempt) IsRehearsed() bool { return a.exchange.IsRehearsed }

// HasBegun reports whether an effect of the message has begun, in this delivery or an earlier one.
func (a Attempt) HasBegun() bool { return a.exchange.Begun.Load() }

// HasRerun reports whether a handler with Declaration.MayRerun has called an effect again that has an outcome.
func (a Attempt) HasRerun() bool { return a.exchange.HasRerun.Load() }

// SetReply sets the reply that is stored if the Handler returns nil or a permanent error.
func (a Attempt) SetReply(r Reply) {
	a.exchange.Reply = delivery.Reply{Head: delivery.Head(r.Status, nil), Body: r.Body}
}

// DeliverRequest delivers a request once. The end of ctx ends only the wait for mastership.
func DeliverRequest(ctx context.Context, step *profiler.Step, id string, d *Declaration, fn Handler) (Outcome, error) {
	if _, err := step.ForAdapter().Prepare(ctx); err != nil {
		return Outcome{}, err
	}
	return deliver(ctx, step, id, d, fn)
}

func deliver(ctx context.Context, step *profiler.Step, id string, d *Declaration, fn Handler) (Outcome, error) {
	ctx = context.WithoutCancel(ctx)
	x := new(delivery.Exchange)
	if d != nil {
		x.Declaration = delivery.Declaration(*d)
		ctx = delivery.WithExchange(ctx, x)
	}

	err := step.Deliver(ctx, id, func(ctx context.Context) error { return fn(ctx, Attempt{x}) })

	outcome := Outcome{Replayed: x.Replayed, SetAside: x.SetAside, HasFailedEffect: x.HasFailedEffect}
	outcome.HasBegun = x.Begun.Load()
	if len(x.Stored.Head) > 0 {
		status, _, _ := delivery.SplitHead(x.Stored.Head)
		outcome.Stored = &Reply{Status: status, Body: x.Stored.Body}
	}
	return outcome, err
}

// MaxKey is the greatest length of a request's idempotency key, in bytes.
const MaxKey = delivery.MaxKey

// RequestID returns the id of a request's message, and whether key is a valid idempotency key.
func RequestID(caller, key string) (id string, ok bool) {
	return delivery.RequestID(caller, key), delivery.IsKey(key)
}
