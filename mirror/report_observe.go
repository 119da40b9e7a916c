package mirror

import (
	"context"
	"errors"
	"slices"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// itemsPerLock is the number of events or writes that Observe handles per lock acquisition. It is small, so that Fence
// never waits long for the lock.
const itemsPerLock = 64

// Observe stores the progress that a batch of profiler events reports, with one cache write for each changed
// message. It waits neither for slaves nor for free space: if unfinished messages fill the cache, new
// messages are not stored.
func (m *Mirror) Observe(batch []profiler.Event) {
	dirty := make([]*flight, 0, len(batch))
	for part := range slices.Chunk(batch, itemsPerLock) {
		m.mu.Lock()
		for i := range part {
			if f := m.tracker.apply(&part[i]); f != nil && !f.dirty {
				f.dirty = true
				if f.isNew() {
					m.unwrittenFlights++
				}
				dirty = append(dirty, f)
			}
		}
		m.mu.Unlock()
	}

	for part := range slices.Chunk(dirty, itemsPerLock) {
		m.mu.Lock()
		for _, f := range part {
			if f.dirty { // a call of Fence may have written the message meanwhile
				_, _ = m.write(f) // errors are counted in m.stats
			}
		}
		m.mu.Unlock()
	}
}

// Lost increases Stats.Lost by the number of events that the profiler has dropped.
func (m *Mirror) Lost(events uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stats.Lost += events
}

// write writes the present state of a message to the cache, without waiting for slaves, and returns the
// position of the log record. The caller holds m.mu.
func (m *Mirror) write(f *flight) (at cache.Pos, err error) {
	if f.dirty && f.isNew() {
		m.unwrittenFlights--
	}
	f.dirty = false

	if m.tracker.flights[f.ID] != f {
		return at, cache.ErrNotMaster // the message began in an earlier term
	}

	// The id may belong to a run of package flow, or to a delivery in progress. Their records must not be overwritten.
	if f.Flow() {
		delete(m.tracker.flights, f.ID)
		return at, ErrFlow
	}
	if m.ledger.Holds(f.ID) {
		delete(m.tracker.flights, f.ID)
		return at, ErrRuns
	}

	if f.Epoch == 0 {
		f.Epoch = m.cfg.Cache.Pos().Epoch
	}
	for _, end := range f.parcelEnds {
		m.endParcels(f.ID, end.ids, end.failure)
	}
	f.parcelEnds = nil

	msg := f.message(m.steps[:0])
	msg.Instance = m.cfg.Instance
	m.inherited.Delete(f.ID)
	m.steps = msg.Steps

	// If the message is too large for the cache, store it without its payload.
	m.buf, err = msg.AppendBinary(m.buf[:0])
	if err == nil && len(m.buf) > cache.MaxValue && f.Payload != nil {
		m.stats.Payloads++
		f.Payload = nil
		msg.Payload = nil
		m.buf, err = msg.AppendBinary(m.buf[:0])
	}
	if err == nil {
		at, err = m.named.Write(context.Background(), f.ID, m.buf, f.State == InFlight)
	}

	if msg.isStranded() {
		m.stranded.add(f.ID)
	}
	if err != nil || f.hasEnded {
		delete(m.tracker.flights, f.ID)
	}

	switch {
	case err == nil:
		m.stats.Puts++
		m.lastWrite = at
	case errors.Is(err, cache.ErrNotMaster), errors.Is(err, cache.ErrClosed):
		m.stats.NotMaster++
		clear(m.tracker.flights)
	case errors.Is(err, cache.ErrFull):
		m.stats.Full++
		if m.stats.Full == 1 {
			m.cfg.Log.Warn().Err(err).Str("id", f.ID[:min(len(f.ID), 64)]).
				Msg("The state of a message was not stored, because the cache is full; " +
					"further failures of this kind are counted but not logged")
		}
	default:
		m.stats.Failed++
		m.cfg.Log.Warn().Err(err).Str("id", f.ID[:min(len(f.ID), 64)]).Msg("The state of a message was not stored")
	}
	return at, err
}

// Full returns an error if the cache has no room for another in-flight message of the given encoded size. The
// argument open is the number of in-flight messages as counted by the caller. It includes messages that have
// not reached the Mirror yet, but will need room too.
func (m *Mirror) Full(id string, size, open int) error {
	m.mu.Lock()
	defer m.mu.Unlock() // otherwise a message could be written before the call of Room, and be counted twice
	written := max(0, len(m.tracker.flights)-m.unwrittenFlights)
	return m.named.Room(id, size, max(0, open-written))
}

// Left reports whether the cache lists a message as in flight, no matter which master began it.
func (m *Mirror) Left(id string) bool {
	e, ok := m.named.Message(id)
	return ok && e.InFlight
}

// takeOverID is called when a workflow that does not use the ledger begins a message with this id. msg is what the
// cache has under the id, and the result is the state from which the workflow starts. That is normally msg. If msg is
// the record of a delivery in another workflow, it moves to a cache key of its own, and only the list of workflows that
// have completed the id is returned. The caller holds m.mu.
func (m *Mirror) takeOverID(id, workflow string, msg Message) Message {
	if msg.journal == nil && !m.ledger.Holds(id) {
		return msg
	}

	doneBy := msg.doneBy()
	if m.ledger.Yield(id, workflow, new(msg.Record())) {
		return Message{DoneBy: doneBy}
	}
	return msg
}
