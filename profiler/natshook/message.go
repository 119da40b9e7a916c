package natshook

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
)

// maxRefusals is how often Consume tries a message that the cluster refuses, before it returns the message to the
// server. The cluster's cache may be full, and then only the end of other messages makes room, so one message must not
// be kept for ever. The limit does not apply during a planned stop.
const maxRefusals = 6

// message is one delivery by the server.
type message struct {
	jetstream.Msg
	meta *jetstream.MsgMetadata
	// config contains the settings that the consumer has on the server.
	config *jetstream.ConsumerConfig
	// connErr is the connection's error at the last check before the delivery.
	connErr error
	slot    *slot
}

// outcome is the result of one try of a message.
type outcome struct {
	err  error
	took time.Duration
	// isSetAside says that the message waits for an operator, so that it must not be terminated.
	isSetAside bool
}

// isReused reports whether the message's id is known with another subject or payload.
func (o outcome) isReused() bool { return errors.Is(o.err, adapter.ErrDiffers) }

// awaitsOperator reports whether the message has to be parked.
func (o outcome) awaitsOperator() bool { return o.isSetAside || o.isReused() }

// defaultID returns the header Nats-Msg-Id, or else an id from the stream's sequence number.
func (m message) defaultID(jetstream.Msg) string {
	if id := m.Headers().Get(jetstream.MsgIDHeader); id != "" {
		return id
	}
	return m.sequenceID()
}

// sequenceID returns an id that no other message has. It includes the time, because a stream that is created anew uses
// the same sequence numbers again.
func (m message) sequenceID() string {
	return fmt.Sprintf("%s/%d@%d", m.meta.Stream, m.meta.Sequence.Stream, m.meta.Timestamp.UnixNano())
}

// isLast reports whether MaxDeliver permits no further delivery.
func (m message) isLast() bool {
	return m.config.MaxDeliver > 0 && int(m.meta.NumDelivered) >= m.config.MaxDeliver
}

// keepInProgress keeps the server from delivering the message again, until release is called. It reports the message as
// in progress each second, or three times within the consumer's shortest AckWait or BackOff if that is more often.
func (m message) keepInProgress() (release func()) {
	interval := atMost(time.Second, m.config.AckWait/3)
	for _, wait := range m.config.BackOff {
		interval = atMost(interval, wait/3)
	}

	ctx, cancel := context.WithCancel(context.Background())
	var keeper sync.WaitGroup
	keeper.Go(func() {
		for adapter.Sleep(ctx, interval) {
			_ = m.InProgress() // If this is lost, Deliver refuses the second delivery.
		}
	})

	return func() {
		cancel()
		keeper.Wait() // A late InProgress would replace the pause before the next try.
	}
}

// handle delivers a message to the workflow, and answers the server.
func (r *reader) handle(ctx context.Context, m message) {
	id := adapter.ID(r.workflow, m.Msg, r.ID, m.defaultID)
	log := r.workflow.Log

	last := r.deliver(ctx, m, id)
	err := last.err
	switch {
	case errors.Is(err, errSuperseded):
		return
	case err == nil:
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), ackTimeout)
		defer cancel()
		err = r.durable.explainTimeout(m.DoubleAck(limited), m.connErr)
	case adapter.IsFinal(err) && !last.isSetAside:
		log.Warn("natshook: a message has failed for good, and is passed over", "id", id, "error", err)
		err = m.Term()
	case m.isLast():
		log.Error("natshook: a message is not done, and MaxDeliver permits no further try", "id", id, "error", err)

		// If the delivery could not begin, the cluster has no record that this was the last one, so it is reported
		// separately.
		if isRefusal(err, id) || errors.Is(err, ctx.Err()) {
			r.workflow.ReportExhausted(ctx, id, err)
		}
		err = m.Nak()
	case ctx.Err() != nil:
		err = m.Nak()
	default:
		log.Warn("natshook: a message has failed, and is tried again", "id", id, "error", err)
		tries := int(m.meta.NumDelivered)
		err = m.NakWithDelay(r.retries.pause(time.Now(), tries, last.took/time.Duration(cap(r.slots))))
	}

	// The handler itself has answered the message, which is no failure of the connection.
	if errors.Is(err, jetstream.ErrMsgAlreadyAckd) {
		err = nil
	}

	r.acks.note(m.meta.NumDelivered, err)
	if err != nil {
		log.Warn("natshook: the server may have missed the answer, and then delivers again", "id", id, "error", err)
	}
}

// deliver returns the outcome of the last try of a message. While the cluster refuses the message or has set it aside,
// deliver keeps it and tries again, because each return to the server counts against MaxDeliver.
func (r *reader) deliver(ctx context.Context, m message, id string) outcome {
	defer m.keepInProgress()()

	last := outcome{err: ctx.Err()}
	goOn := last.err == nil
	for tries := 1; goOn; tries++ {
		last = r.try(ctx, m, id)
		keepsMessage := adapter.IsHandover(last.err) || (isRefusal(last.err, id) && tries < maxRefusals)
		goOn = keepsMessage && adapter.Sleep(ctx, adapter.Pause(tries))
	}

	if last.awaitsOperator() {
		last = r.park(ctx, m, id, last)
	}

	if last.err != nil && ctx.Err() != nil {
		<-r.stopped // Otherwise the open request would receive the message again.
	}
	return last
}

// try delivers a message to the workflow once.
func (r *reader) try(ctx context.Context, m message, id string) outcome {
	began := time.Now()
	declaration := &adapter.Declaration{
		Fingerprint: r.fingerprint(m),
		IsBroker:    true,
		Last:        m.isLast(),
		Retained:    r.parking.isRetained.Load(),
		MayRestart:  true,
	}

	result, err := r.workflow.Try(ctx, id, declaration, func(ctx context.Context, attempt adapter.Attempt) error {
		if err := m.slot.acquire(ctx); err != nil {
			return fmt.Errorf("wait for the other handlers: %w; %w", err, adapter.ErrUnrecorded)
		}
		return r.fn(ctx, m.forHandler(attempt.IsRehearsed()))
	})
	return outcome{err: err, took: time.Since(began), isSetAside: result.SetAside}
}

// isRefusal reports whether the cluster has caused the failure of a try, and not the handler.
func isRefusal(err error, id string) bool {
	busy, ok := errors.AsType[*profiler.DuplicateError](err)
	return (ok && busy.ID == id) || errors.Is(err, adapter.ErrUnrecorded)
}
