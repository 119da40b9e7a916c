package profiler

import (
	"context"
	"sync/atomic"

	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// Dedupe returns a function that calls fn for a message, unless seen.Seen reports that the message is done.
// In that case the function returns nil. A message without an id is always passed to fn.
//
// Inside a workflow, the message may be a parcel, which a producer sends under an id of its own. The parcel is done
// when such a producer has succeeded in fn, and fn has returned nil. Every Dedupe then skips that id, so wrap all
// producers of one parcel together.
func Dedupe[M interface{ ID() string }](
	seen interface{ Seen(id string) bool }, fn func(ctx context.Context, m M) error,
) func(ctx context.Context, m M) error {
	return func(ctx context.Context, m M) error {
		id := m.ID()
		if id != "" && seen.Seen(id) {
			return nil
		}
		if scopeOf(ctx) == nil {
			return fn(ctx, m)
		}

		d := &deduped{id: id}
		err := fn(context.WithValue(ctx, dedupedKey{}, d), m)
		if sent := d.sent.Load(); err == nil && sent != nil {
			sent.record.post(ledger.Call{Op: ledger.OpParcel, Step: sent.producer, Parcel: id})
		}
		return err
	}
}

// deduped is one call of a function from Dedupe.
type deduped struct {
	id   string
	sent atomic.Pointer[parcelSender] // nil until a producer has sent id as a parcel
}

type dedupedKey struct{}

// parcelSender is a producer that sends the parcel of a call of Dedupe.
type parcelSender struct {
	call     *deduped
	record   *record
	producer string
}

// senderFor returns the producer s of r as a parcelSender, or nil unless Dedupe has passed this parcel on with ctx.
func (s *Step) senderFor(ctx context.Context, r *record, parcel string) *parcelSender {
	d, _ := ctx.Value(dedupedKey{}).(*deduped)
	if d == nil || d.id != parcel {
		return nil
	}
	return &parcelSender{call: d, record: r, producer: s.storedName(ledger.MaxReported)}
}
