package watermill

import (
	"cmp"
	"context"
	"sync"

	"github.com/ThreeDotsLabs/watermill/message"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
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
// which is usually a workflow. The execution ends when the message is acked or nacked, or just before
// the ack if it has profiler.Once or a fence. If step is nil, the middleware does nothing.
//
// The id function returns a message's id, and defaults to [ID]. If step was made with profiler.Once,
// duplicates do not reach the handler. A duplicate is acked if the original is done, and fails with an error
// if the original is still being processed.
func Middleware(step *profiler.Step, id func(*message.Message) string) message.HandlerMiddleware {
	if id == nil {
		id = ID
	}

	// latest has the latest *workflow of each message, by the message's id. An entry stays until the ack or nack, and
	// longer if the message was nacked after it had been stored as done.
	var latest sync.Map
	return func(next message.HandlerFunc) message.HandlerFunc {
		if step == nil {
			return next
		}

		return func(msg *message.Message) ([]*message.Message, error) {
			id := id(msg)
			// Outer middleware can fail or retry after a workflow was stored as done. repeated is that earlier
			// workflow, if this delivery repeats it. The delivery may then run although the message is done.
			var repeated *workflow

			// A nacked message can be redelivered before the goroutine below has ended the span of the previous
			// delivery. End that span now, to keep the profiler's events in order.
			if previous, ok := latest.Load(id); ok && id != "" {
				w := previous.(*workflow)
				w.endIfAnswered()
				w.recordLateNack()
				if (w.isRevoked() || w.retriedWith(msg)) && w.repeating.CompareAndSwap(false, true) {
					repeated = w
				}
			}

			var w *workflow
			defer func() { // This also runs after a panic.
				if repeated != nil && w == nil {
					repeated.repeating.Store(false)
				}
			}()

			w, out, err := handle(step, id, repeated != nil, next, msg)
			if w == nil {
				return out, err
			}

			latest.Store(id, w)
			go func() {
				select {
				case <-w.acked:
				case <-w.nacked:
				}
				w.endIfAnswered()
				w.recordLateNack()
				if !w.isRevoked() {
					latest.CompareAndDelete(id, w)
				}
			}()

			return out, nil
		}
	}
}

// handle begins the workflow of a message, and calls its handler. It returns the workflow if the ack or nack can still
// decide its outcome. revoked says that an earlier delivery was nacked after it had been stored as done, so that
// profiler.Once accepts the message again.
func handle(
	step *profiler.Step, id string, revoked bool, next message.HandlerFunc, msg *message.Message,
) (*workflow, []*message.Message, error) {
	own := msg.Context()
	ctx, d := delivery.New(own, delivery.Source{Repeats: true, Awaits: true, Revoked: revoked})
	ctx, span := step.BeginPayload(ctx, id, msg.Payload)
	w := &workflow{
		step:     step,
		id:       id,
		payload:  msg.Payload,
		span:     span,
		delivery: d,
		acked:    msg.Acked(),
		nacked:   msg.Nacked(),
	}

	if dup := profiler.Duplicate(ctx); dup != nil {
		return nil, nil, cmp.Or(dup.Settle(), w.awaitCommit())
	}

	if step.Fenced() && ctx.Err() != nil {
		return nil, nil, span.Run(func() error { return context.Cause(ctx) })
	}

	ctx = context.WithValue(ctx, workflowKey{}, w)
	msg.SetContext(ctx)

	var out []*message.Message
	err := span.Run(func() (err error) {
		poisoned := watchPoison(msg)
		defer func() { w.failure = poisoned() }()
		out, err = next(msg)
		return err
	})
	if err != nil {
		msg.SetContext(own) // Outer middleware, such as Retry, must not find the ended workflow there.
		_ = w.awaitCommit() // Outer middleware may ack the message in spite of its error.
		return nil, out, err
	}

	// Normally the ack or nack ends the workflow. It ends here if the message can get neither, or if its end has to be
	// committed before the ack, and there is nothing left to publish.
	w.attachOutput(ctx, out, step.Fenced())
	unackable := w.acked == nil || w.nacked == nil // The message was not created by NewMessage.
	if unackable || (len(out) == 0 && d.Waits()) {
		if len(out) == 0 {
			msg.SetContext(own) // Outer middleware must not find the ended workflow there.
		}
		if err := w.end(); err != nil || unackable {
			return nil, out, err
		}
		return w, out, nil
	}

	// The router acks as soon as it has published. Without a Publisher, this is the last chance to commit anything.
	if err := span.Run(w.awaitCommit); err != nil {
		return nil, nil, err
	}
	return w, out, nil
}
