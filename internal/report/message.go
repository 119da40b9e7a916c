package report

import (
	"context"
	"sync/atomic"
)

// Message is what a context carries from a step to the steps inside it. Woven and wrapped steps share it, so that
// the events of a message with both kinds use one connection and stay in order.
type Message struct {
	ID       string
	Reporter *Reporter
	Open     atomic.Bool // whether a workflow has begun the message and not ended
}

// InWorkflow reports whether m has the given id, and its workflow is running.
func (m *Message) InWorkflow(id string) bool { return m.ID == id && m.Open.Load() }

type messageKey struct{}

// With returns a context that carries m.
func With(ctx context.Context, m *Message) context.Context {
	return context.WithValue(ctx, messageKey{}, m)
}

// From returns the message in ctx, or one without an id.
func From(ctx context.Context) *Message {
	if m, ok := ctx.Value(messageKey{}).(*Message); ok {
		return m
	}
	return new(Message)
}
