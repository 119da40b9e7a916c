package watermill

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/ThreeDotsLabs/watermill/message"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// errNacked is the error that is reported for a workflow whose handler succeeded, but whose message was
// nacked.
var errNacked = errors.New("nacked")

// workflow is one delivery of a message, from the start of its handler until its ack or nack.
type workflow struct {
	step          *profiler.Step
	id            string
	payload       []byte
	span          profiler.Span
	delivery      *delivery.Delivery
	acked, nacked <-chan struct{}

	// failure says why the message has failed although it will be acked.
	failure error

	// last is the last message that the handler has returned, until a Publisher receives it.
	last atomic.Pointer[message.Message]

	// done says that the end was committed before any ack or nack.
	done atomic.Bool

	// lateNack makes recordLateNack report only once.
	lateNack sync.Once

	// repeating is set when a later delivery runs the message again, because this workflow was stored as done but not
	// acked. Only one delivery may do that, and others are treated as ordinary duplicates. The flag is cleared if that
	// delivery fails.
	repeating atomic.Bool
}

// workflowKey is the context key for the *workflow of a message.
type workflowKey struct{}

// attachOutput connects the messages that the handler has returned to the workflow, whose context is ctx.
func (w *workflow) attachOutput(ctx context.Context, out []*message.Message, fenced bool) {
	if !fenced {
		ctx = context.WithoutCancel(ctx) // An outer Timeout cancels ctx before the router publishes.
	}

	for i, m := range out {
		if m == nil {
			continue
		}
		if m.Context() == context.Background() {
			m.SetContext(ctx)
		}

		// The last message carries the workflow, so that a Publisher can end the workflow once it has published them
		// all.
		if i == len(out)-1 {
			m.SetContext(context.WithValue(m.Context(), workflowKey{}, w))
			w.last.Store(m)
		}
	}
}

// claimEnd returns the workflow that has to end when these messages are published, or nil. The router acks as soon as
// Publish returns, so only a publisher can commit the end before that. If there are several, the outermost does it.
func claimEnd(messages []*message.Message) *workflow {
	last := messages[len(messages)-1]
	w, _ := last.Context().Value(workflowKey{}).(*workflow)
	if w == nil || !w.last.CompareAndSwap(last, nil) {
		return nil
	}
	return w
}

// end ends the workflow before its message is acked. An error means that the message must not be acked.
func (w *workflow) end() error {
	failed := isClosed(w.nacked) // The handler itself may have nacked the message.
	w.endIfAnswered()
	w.span.End(&w.failure)

	err := w.awaitCommit()
	w.done.Store(err == nil && !failed)
	return err
}

// isRevoked reports whether the message was nacked although its end is committed, because outer middleware has failed.
func (w *workflow) isRevoked() bool { return isClosed(w.nacked) && w.done.Load() }

// recordLateNack handles a message that was nacked after it had been stored as done. It reports one more attempt,
// which fails, so that profiler.Once accepts the next delivery, even in another process. It reports only once, and
// concurrent callers wait for that report.
//
// This process still remembers the nack afterwards, because the report can be lost.
func (w *workflow) recordLateNack() {
	if !w.isRevoked() {
		return
	}

	w.lateNack.Do(func() {
		payload := w.payload
		// This frees memory, because w is kept for ever if the message is redelivered to another process.
		w.payload = nil
		if w.id == "" || !w.step.Once() {
			return
		}
		if w.repeating.Load() {
			return // Outer middleware has passed the message in again, and that later workflow records the nack.
		}

		ctx, d := delivery.New(context.Background(), delivery.Source{Repeats: true, Awaits: true, Revoked: true})
		ctx, span := w.step.BeginPayload(ctx, w.id, payload)
		// Only the start of an attempt clears the message's mark as done. So wait until the start is stored: an attempt
		// that ends at once may be reported by its end alone.
		_ = d.Wait(ctx)
		_ = span.Run(func() error { return errNacked })
	})
}

// retriedWith reports whether msg is the workflow's own message, which outer middleware such as Retry passes in again
// after the end was committed, and before any ack.
func (w *workflow) retriedWith(msg *message.Message) bool {
	return !isClosed(w.acked) && w.done.Load() && w.acked == msg.Acked()
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// awaitCommit waits until the reports about the message are committed, if the message has profiler.Once or a fence.
func (w *workflow) awaitCommit() error { return w.delivery.Wait(context.Background()) }

// endIfAnswered ends the workflow if the message has already been acked or nacked, and otherwise does nothing.
// Ending it a second time is harmless.
func (w *workflow) endIfAnswered() {
	err := w.failure
	select {
	case <-w.nacked:
		err = errNacked
	case <-w.acked:
	default:
		return // The message is still unanswered, so another one with the same id is being handled at the same time.
	}
	w.span.End(&err)
}
