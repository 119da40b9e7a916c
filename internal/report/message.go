package report

import (
	"context"
	"sync"
	"sync/atomic"
)

// Message is what a context carries from a step to the steps inside it. Woven and wrapped steps share it, so that
// the events of a message with both kinds use one connection and stay in order.
type Message struct {
	ID       string
	Reporter *Reporter
	Open     atomic.Bool // whether a workflow has begun the message and not ended

	mu      sync.Mutex // guards the fields below
	fenced  bool
	onFence []func()
	atEnd   map[*func()]struct{}
}

// BeforeEnd makes [Message.End] call fn, unless forget is called first. It returns false if the message is not open.
func (m *Message) BeforeEnd(fn func()) (forget func(), ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.Open.Load() {
		return nil, false
	}
	if m.atEnd == nil {
		m.atEnd = map[*func()]struct{}{}
	}
	m.atEnd[&fn] = struct{}{}
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.atEnd, &fn)
	}, true
}

// End records that a woven workflow has ended. The caller reports that afterwards.
func (m *Message) End() {
	m.mu.Lock()
	m.Open.Store(false)
	atEnd := m.atEnd
	m.atEnd = nil
	m.mu.Unlock()
	for fn := range atEnd {
		(*fn)()
	}
}

// OnFence makes sure that fn is called once a step of the message has requested a fence. fn must not block.
func (m *Message) OnFence(fn func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.fenced {
		fn()
	} else {
		m.onFence = append(m.onFence, fn)
	}
}

// Fence is [Reporter.Fence] for a step of the message.
func (m *Message) Fence(ctx context.Context, e Event) (_ *Permit, recorded bool, _ error) {
	m.mu.Lock()
	for _, fn := range m.onFence {
		fn()
	}
	m.fenced, m.onFence = true, nil
	m.mu.Unlock()
	return m.Reporter.Fence(ctx, e)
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
