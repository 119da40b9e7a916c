package watermill

import (
	"context"
	"errors"
	"sync"

	"github.com/ThreeDotsLabs/watermill/message"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// ID returns the id of a message: the handler's name, a slash and the UUID. Outside of a Watermill
// router it returns only the UUID, and without a UUID it returns "".
func ID(msg *message.Message) string {
	handler := message.HandlerNameFromCtx(msg.Context())
	if handler == "" || msg.UUID == "" {
		return msg.UUID
	}
	return handler + "/" + msg.UUID
}

// Middleware returns a middleware that profiles each call of a handler as one execution of the given step,
// which is usually a workflow. The execution ends when the message is acked or nacked. If step is nil, the
// middleware does nothing.
//
// The id function returns a message's id, and defaults to [ID]. If step was made with profiler.Once,
// duplicates do not reach the handler. A duplicate is acked if the original is done, and fails with an error
// if the original is still being processed.
func Middleware(step *profiler.Step, id func(*message.Message) string) message.HandlerMiddleware {
	if id == nil {
		id = ID
	}
	var latest sync.Map // latest delivery of each message, a *delivery, by the message's id
	return func(next message.HandlerFunc) message.HandlerFunc {
		if step == nil {
			return next
		}
		return func(msg *message.Message) ([]*message.Message, error) {
			id := id(msg)
			// A nacked message can be redelivered before the goroutine below has ended the span of the
			// previous delivery. End that span now, to keep the profiler's events in order.
			if d, ok := latest.Load(id); ok {
				d.(*delivery).end()
			}
			ctx, span := step.BeginPayload(msg.Context(), id, msg.Payload)
			if dup := profiler.Duplicate(ctx); dup != nil {
				return nil, dup.Settle()
			}
			if step.Fenced() && ctx.Err() != nil {
				return nil, span.Run(func() error { return context.Cause(ctx) })
			}
			msg.SetContext(ctx)
			var out []*message.Message
			err := span.Run(func() (err error) {
				out, err = next(msg)
				return err
			})
			if err != nil {
				return out, err
			}
			for _, m := range out {
				if m != nil && m.Context() == context.Background() {
					m.SetContext(ctx)
				}
			}
			d := &delivery{span, msg.Acked(), msg.Nacked()}
			if d.acked == nil || d.nacked == nil { // the message was not created by NewMessage, so nobody can wait for its ack
				span.End(nil)
				return out, nil
			}
			latest.Store(id, d)
			go func() {
				select {
				case <-d.acked:
				case <-d.nacked:
				}
				d.end()
				latest.CompareAndDelete(id, d)
			}()
			return out, nil
		}
	}
}

// errNacked is the error that is reported for a workflow whose handler succeeded, but whose message was
// nacked.
var errNacked = errors.New("nacked")

// delivery is a message whose handler has returned, but which is not acked or nacked yet.
type delivery struct {
	span          profiler.Span
	acked, nacked <-chan struct{}
}

// end ends the profiler span if the message has already been acked or nacked, and otherwise does nothing.
// Ending the span a second time is harmless.
func (d *delivery) end() {
	var err error
	select {
	case <-d.nacked:
		err = errNacked
	case <-d.acked:
	default:
		return // the message is not acked or nacked yet, so another one with the same id is handled at the same time
	}
	d.span.End(&err)
}
