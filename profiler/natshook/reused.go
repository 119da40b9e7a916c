package natshook

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
)

// NATS compares a Nats-Msg-Id only within one stream and its duplicate window, whereas the cluster compares it within a
// workflow for days. So a message with a known id need not be a duplicate. This file finds the messages whose content
// differs from that of the first one. They stay parked, because the stream may delete what is acknowledged.

// fingerprint returns what has to be equal in all messages with the id of m. It is empty if the program has declared
// what a duplicate is, or if the id is unique anyway. Fingerprints are stored, so the formula must never change.
func (r *reader) fingerprint(m jetstream.Msg) string {
	if r.ID != nil || m.Headers().Get(jetstream.MsgIDHeader) == "" {
		return ""
	}

	sum := sha256.New()
	sum.Write([]byte(m.Subject() + " ")) // A subject has no space.
	sum.Write(m.Data())
	return fmt.Sprintf("%.8x", sum.Sum(nil))
}

// reusedIDs lists the parked messages whose ids belong to other messages. Its methods are safe for concurrent use.
type reusedIDs struct {
	mu sync.Mutex // guards ids
	// ids has the id of each such delivery.
	ids map[*jetstream.MsgMetadata]string
}

func (u *reusedIDs) add(meta *jetstream.MsgMetadata, id string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.ids == nil {
		u.ids = map[*jetstream.MsgMetadata]string{}
	}
	u.ids[meta] = id
}

func (u *reusedIDs) remove(meta *jetstream.MsgMetadata) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.ids, meta)
}

// describe names the oldest of the messages, and returns the command that discards it. Both are empty if there is none.
func (u *reusedIDs) describe() (what, discard string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.ids) == 0 {
		return "", ""
	}

	oldest := slices.MinFunc(slices.Collect(maps.Keys(u.ids)), func(a, b *jetstream.MsgMetadata) int {
		return cmp.Compare(a.Sequence.Stream, b.Sequence.Stream)
	})
	sequence := oldest.Sequence.Stream

	what = fmt.Sprintf("the message %d of the stream %s, with the id %.200q", sequence, oldest.Stream, u.ids[oldest])
	if len(u.ids) > 1 {
		what += fmt.Sprintf(", and %d more", len(u.ids)-1)
	}
	return what, fmt.Sprintf("nats stream rmm %s %d", oldest.Stream, sequence)
}

// reportIfExhausted reports a held-back message that the server will not deliver again. Its id belongs to another
// message, so the report has the id from its sequence number, under which a copy can be published too.
func (r *reader) reportIfExhausted(ctx context.Context, m message, id string, o outcome) {
	if o.isReused() && m.isLast() {
		why := fmt.Errorf("it was held back, because its id %.200q is known with another subject or payload", id)
		r.workflow.ReportExhausted(ctx, m.sequenceID(), why)
	}
}

// isDeleted reports whether the stream is known to have lost a message. The server does not tell its consumer.
func (r *reader) isDeleted(ctx context.Context, m message) bool {
	ctx, cancel := context.WithTimeout(ctx, adapter.CheckTimeout)
	defer cancel()

	stream, err := r.durable.js.Stream(ctx, r.durable.stream)
	if err == nil {
		_, err = stream.GetMsg(ctx, m.meta.Sequence.Stream)
	}
	return errors.Is(err, jetstream.ErrMsgNotFound)
}
