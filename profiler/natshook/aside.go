package natshook

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
)

// This file parks the messages that the cluster has set aside for an operator, because they have used up their
// profiler.Attempts or have rejected parts. The cluster stores no payload, and a stream with work-queue or interest
// retention deletes a message that is terminated. Returning the message to the server would use up its MaxDeliver. So a
// parked message stays in progress, and Consume tries it regularly until the operator has retried or cancelled it.

// errSuperseded says that a parked delivery must not be answered. Its message has arrived again or was deleted, or its
// consumer was deleted, so that an answer might reach another message with the same sequence number.
var errSuperseded = errors.New("the delivery is superseded")

// parking lists the parked messages. Its methods are safe for concurrent use.
type parking struct {
	// isRetained is the latest result of streamKeepsTerminated for this consumer. Only if it is true does the cluster
	// limit the number of failed messages that it sets aside.
	isRetained atomic.Bool

	// mu guards the fields below.
	mu sync.Mutex
	// latest has the latest delivery of each parked message, by the stream's sequence number.
	latest map[uint64]*jetstream.MsgMetadata
	// created is the creation time of the consumer that has delivered them.
	created time.Time
}

// add parks a delivery, and returns how many messages are now parked.
func (p *parking) add(meta *jetstream.MsgMetadata) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.latest[meta.Sequence.Stream] = meta
	return len(p.latest)
}

// has reports whether a delivery is parked, and not superseded.
func (p *parking) has(meta *jetstream.MsgMetadata) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.latest[meta.Sequence.Stream] == meta
}

func (p *parking) remove(meta *jetstream.MsgMetadata) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.latest[meta.Sequence.Stream] == meta {
		delete(p.latest, meta.Sequence.Stream)
	}
}

// noteConsumer forgets the deliveries of a former consumer. It is called before each request for messages.
func (p *parking) noteConsumer(info *jetstream.ConsumerInfo) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.latest == nil || !info.Created.Equal(p.created) {
		p.latest = map[uint64]*jetstream.MsgMetadata{}
		p.created = info.Created
		p.isRetained.Store(false)
	}
}

// check returns an error if the parked messages keep the server from delivering the others.
func (p *parking) check(info *jetstream.ConsumerInfo) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if info.NumPending == 0 || !reachesMaxAckPending(len(p.latest), &info.Config) {
		return nil
	}
	return fmt.Errorf("the consumer %s has reached its MaxAckPending of %d with messages that are set aside or "+
		"held back, and that the stream may delete if they are passed over; do what the status advises for them, "+
		"or raise that limit", info.Name, info.Config.MaxAckPending)
}

func reachesMaxAckPending(messages int, c *jetstream.ConsumerConfig) bool {
	return c.MaxAckPending > 0 && messages >= c.MaxAckPending
}

// park frees the slot of a message that awaits an operator, and waits until it has another outcome or ctx ends. If a
// message that is set aside would block the consumer, and the stream keeps it anyway, park returns a permanent error at
// once.
func (r *reader) park(ctx context.Context, m message, id string, last outcome) outcome {
	parked := r.parking.add(m.meta)
	defer r.parking.remove(m.meta)
	defer r.reused.remove(m.meta)

	blocks := reachesMaxAckPending(parked, m.config)
	if parked == 1 || blocks {
		r.parking.isRetained.Store(r.streamKeepsTerminated(ctx))
	}

	log := r.durable.log.With("id", id, "sequence", m.meta.Sequence.Stream)
	switch {
	case last.isReused():
		log.Warn("natshook: a message is held back, because its id is known with another subject or payload")
	case blocks && r.parking.isRetained.Load():
		log.Warn("natshook: a message is set aside, and would block the consumer; after a retry, publish it again")
		return outcome{err: profiler.Permanent(last.err)}
	default:
		log.Warn("natshook: a message is set aside, and waits for a retry or cancel", "error", last.err)
	}

	// A crash would leave no time for this report. It expires, so a stop repeats it.
	first := last
	r.reportIfExhausted(ctx, m, id, first)

	for last.awaitsOperator() || isRefusal(last.err, id) {
		if last.isReused() {
			r.reused.add(m.meta, id)
		} else if last.isSetAside {
			r.reused.remove(m.meta)
		}

		m.slot.release()
		goesOn := adapter.Sleep(ctx, adapter.CheckInterval)
		if !r.parking.has(m.meta) || (last.isReused() && r.isDeleted(ctx, m)) {
			return outcome{err: errSuperseded}
		}
		if !goesOn {
			r.reportIfExhausted(ctx, m, id, first)
			break
		}
		last = r.try(ctx, m, id)
	}
	return last
}

// streamKeepsTerminated reports whether the stream is known to keep a message that its consumer has terminated.
func (r *reader) streamKeepsTerminated(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, adapter.CheckTimeout)
	defer cancel()

	stream, err := r.durable.js.Stream(ctx, r.durable.stream)
	return err == nil && stream.CachedInfo().Config.Retention == jetstream.LimitsPolicy
}

// slot is the place of one message in reader.slots. A parked message needs it only while its handler runs.
type slot struct {
	slots  chan struct{}
	isHeld bool
}

// acquire waits for a place, unless the message has one.
func (s *slot) acquire(ctx context.Context) error {
	if s.isHeld {
		return nil
	}

	select {
	case s.slots <- struct{}{}:
		s.isHeld = true
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// release frees the place, if the message has one.
func (s *slot) release() {
	if s.isHeld {
		<-s.slots
		s.isHeld = false
	}
}
