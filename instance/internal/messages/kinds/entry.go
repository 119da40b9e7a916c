package kinds

import (
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// Entry is a message or a run in this instance's copy of the cache. A list reads a million of them, so only their outer
// form is decoded. The method Record decodes the rest.
type Entry struct {
	codec.Envelope
	Cached cache.Entry
	// Archived says that the message was evicted and comes from the archive. Cached then has only its key.
	Archived bool

	times    *Times
	hasTimes bool
}

// Read replaces m by the message or run in an entry of the cache. It returns false for a note and for a user's entry.
func (m *Entry) Read(e *cache.Entry) bool {
	var err error
	m.Envelope, err = codec.Decode(e.Value)
	m.Cached = *e
	m.Archived = false
	m.hasTimes = false

	if m.Updated == 0 {
		m.Updated = time.Now().Add(-e.Age).UnixMilli()
	}
	return err == nil && m.Kind() != record.Note
}

// FromArchive returns the entry of a record that the ledger has found in the archive. ok is false unless it is a
// delivery.
func FromArchive(r *record.Record) (_ Entry, ok bool) {
	m, ok := r.Stored.(*codec.Envelope)
	if !ok || !m.IsDelivery() {
		return Entry{}, false
	}
	return Entry{Envelope: *m, Cached: cache.Entry{Key: m.ID}, Archived: true}, true
}

// listedAs has the state that lists show for each stage.
var listedAs = [...]string{
	record.StageActive:    admin.MessageInFlight,
	record.StageFailed:    admin.MessageFailed,
	record.StageGivenUp:   admin.MessageGivenUp,
	record.StageKept:      admin.MessageFailed,
	record.StageFinal:     admin.MessageFailed,
	record.StageCancelled: admin.MessageCancelled,
	record.StageReplaced:  delivery.StateReplaced,
	record.StageDone:      admin.MessageDone,
}

// StateOfStage returns the state that follows from the entry's stage, in the words of the API.
func (m *Entry) StateOfStage() string { return listedAs[m.Stage()] }
