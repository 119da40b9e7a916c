package watermill

import (
	"cmp"
	"context"
	"fmt"

	"github.com/ThreeDotsLabs/watermill/message"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
)

// Publisher returns a decorator that makes a publisher run each publish as the given step, usually a
// Producer. Pass the decorator to a router's AddPublisherDecorators, or call it with a publisher. If the cluster
// refuses the step, the messages are not published, and Publish returns the reason.
// If step is nil, the decorator does nothing. The decorated publisher is safe for concurrent use if the
// original is.
func Publisher(step *profiler.Step) message.PublisherDecorator {
	return func(pub message.Publisher) (message.Publisher, error) {
		if step == nil {
			return pub, nil
		}
		return &publisher{pub, step}, nil
	}
}

type publisher struct {
	message.Publisher
	step *profiler.Step
}

// Publish publishes messages to a topic. Consecutive messages whose contexts contain the same id are
// published together, as one step.
func (p *publisher) Publish(topic string, messages ...*message.Message) error {
	if len(messages) == 0 {
		return p.Publisher.Publish(topic)
	}

	for len(messages) > 0 {
		ctx := messages[0].Context()
		id := profiler.ID(ctx)
		n := 1
		for id != "" && n < len(messages) && profiler.ID(messages[n].Context()) == id {
			n++
		}

		if err := p.publish(ctx, cmp.Or(id, messages[0].UUID), topic, messages[:n]); err != nil {
			return err
		}
		messages = messages[n:]
	}
	return nil
}

// publish publishes messages that belong to one message id, as one run of the step.
func (p *publisher) publish(ctx context.Context, id, topic string, messages []*message.Message) error {
	if ctx.Err() != nil && fromHandler(ctx) {
		// Watermill's Timeout middleware leaves a cancelled context on the message. The router still publishes that
		// message, so its step must not be refused.
		ctx = context.WithoutCancel(ctx)
	}

	ran := false
	err := p.step.Do(adapter.WithoutProducerCheck(ctx), id, func(ctx context.Context) error {
		ran = true
		if p.step.Fenced() {
			defer overrideCancellation(ctx, messages)()
		}
		return p.Publisher.Publish(topic, messages...)
	})

	if err != nil && !ran {
		return fmt.Errorf("publish to %s: %w", topic, err)
	}
	return err
}

// fromHandler reports whether ctx belongs to a message that a handler has received or returned.
func fromHandler(ctx context.Context) bool {
	return message.HandlerNameFromCtx(ctx) != ""
}

// overrideCancellation gives each message the deadline and cancellation of ctx, but keeps the values of the
// message's own context. It returns a function that restores the original contexts.
func overrideCancellation(ctx context.Context, messages []*message.Message) (restore func()) {
	own := make([]context.Context, len(messages))
	for i, m := range messages {
		own[i] = m.Context()
		m.SetContext(mixedContext{ctx, context.WithoutCancel(own[i])})
	}

	return func() {
		for i, m := range messages {
			m.SetContext(own[i])
		}
	}
}

// mixedContext has the deadline and cancellation of one context, and the values of another.
type mixedContext struct {
	context.Context
	values context.Context
}

func (c mixedContext) Value(key any) any { return c.values.Value(key) }
