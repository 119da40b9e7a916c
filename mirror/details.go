package mirror

import (
	"context"
	"errors"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

// The details of a message are its labels, the times of its steps and the history of its attempts. Only an operator
// reads them. They are written with the message, and the cache removes them when it needs their memory.

// put writes a message without waiting for slaves, and leaves its bytes in m.buf. It drops the details if the message
// does not fit with them. The caller holds m.mu.
func (m *Mirror) put(msg *codec.Envelope) (cache.Pos, error) {
	if msg.DetailSize() > 0 && m.amender.MayStoreDetails() {
		at, err := m.write(msg)
		if !errors.Is(err, cache.ErrNoMemory) {
			return at, err
		}
	}

	msg.DropDetails()
	return m.write(msg)
}

// write encodes a message into m.buf, and writes it.
func (m *Mirror) write(msg *codec.Envelope) (cache.Pos, error) {
	if err := m.encode(msg); err != nil {
		return cache.Pos{}, err
	}
	return m.amender.Write(context.Background(), msg.ID, m.buf, msg.StaysInFlight())
}

// encode encodes a message into m.buf. If it is too large for the cache, encode drops the fields that it can do
// without.
func (m *Mirror) encode(msg *codec.Envelope) (err error) {
	m.buf, err = msg.AppendBinary(m.buf[:0])
	if err != nil || len(m.buf) <= cache.MaxValue {
		return err
	}

	if msg.TraceSize() > 0 {
		msg.DropTrace()
		return m.encode(msg)
	}

	if msg.Payload != nil {
		m.stats.Payloads++
	}
	msg.Payload = nil
	msg.DropStory()
	if msg.IsDelivery() { // Only a reported attempt relies on the list.
		msg.Parcels = nil
	}

	m.buf, err = msg.AppendBinary(m.buf[:0])
	return err
}

// stripper is the [cache.Format].Strip for messages.
type stripper struct{}

// DetailSize returns the size of a message's details.
func (stripper) DetailSize(value []byte) int { return codec.DetailSize(value) }

// WithoutDetails returns a message without its details.
func (stripper) WithoutDetails(value []byte, predates func(key string) bool) []byte {
	msg, err := codec.Decode(value)
	if err != nil {
		return value
	}

	// A note acknowledges only what was written before it, so the record has to carry that fact from now on.
	if msg.State != codec.InFlight && predates(codec.AcknowledgementKey(msg.Workflow)) {
		if r := msg.Record(); r.NeedsCheck() {
			r.Acknowledged = true
			msg.SetJournal(&r)
		}
	}

	if msg.State == codec.Done {
		msg.Begun = 0 // It only orders the messages in flight, and its bytes make up for some that details take.
	}

	msg.DropDetails()
	stripped, _ := msg.MarshalBinary() // A message that was decoded can be encoded.
	return stripped
}
