package mirror

import (
	"context"
	"errors"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

// The story of a delivery is the history of its attempts. Only an operator reads it, but it competes for memory with
// the ids of done messages, which prevent duplicates. Most stories stay with their messages. So this file decides at
// each write whether the story is stored, and looks ahead to the time when the cache is full.

const (
	// storyShare limits the histories of attempts to 1/storyShare of the cache's memory. It applies if the cache may
	// run out of memory before it reaches its limit of finished messages.
	storyShare = 100
	// storyHeadroom applies if the cache reaches its limit of finished messages before it runs out of memory. The
	// history of a message's attempts is then stored only while the entries in flight could still grow by this factor.
	// Otherwise the histories would take so much memory in a long outage that the master drops messages.
	storyHeadroom = 8
	// entryOverhead is about how much memory the cache needs for an entry, besides its key and its value.
	entryOverhead = 128
)

// storyBudget limits the stories (histories of attempts) of finished messages to a share of the memory that done
// messages take.
type storyBudget struct {
	// credit grows by the size of each message that is done, in bytes. Storing a history costs storyShare times its
	// size.
	credit int64
}

// earn adds the credit for a message that is done, and takes size bytes of memory.
func (b *storyBudget) earn(size int64) { b.credit += size }

// refund returns to the budget what a finished message's history of attempts has cost, because a new write has replaced
// it. Spare memory has cost nothing.
func (b *storyBudget) refund(story []byte) {
	if !codec.IsSpareStory(story) {
		b.credit += storyShare * int64(len(story))
	}
}

// spend pays for storing a history of attempts, and reports whether the credit was enough. Credit beyond the size of
// the cache expires, because the messages that have earned it are gone.
func (b *storyBudget) spend(story []byte, fill fillLevel) bool {
	b.credit = min(b.credit, fill.MaxBytes)

	cost := storyShare * int64(len(story))
	if cost > b.credit {
		return false
	}

	b.credit -= cost
	return true
}

// fillLevel says how full the cache is.
type fillLevel struct {
	// Records counts the finished records. MaxRecords is 0 if only the memory limits them.
	Records, MaxRecords int
	Bytes, MaxBytes     int64
}

// cacheFill returns how near the cache is to evicting messages.
func (m *Mirror) cacheFill() (f fillLevel) {
	f.MaxRecords, _ = m.named.MessageLimits()
	f.Records, f.Bytes, f.MaxBytes = m.named.MessageFill()
	return f
}

// hasRoomForStory reports whether a message may keep its story, the history of its attempts. size is the memory that it
// takes with the story.
func (m *Mirror) hasRoomForStory(msg *codec.Envelope, size int64) bool {
	fill := m.cacheFill()
	if m.isLimitedByCount(fill, size) {
		return m.named.CanGrow(storyHeadroom)
	}

	// The cache may run out of memory first, and each history then displaces ids of done messages. So the histories
	// have to keep to their share of the memory.
	if msg.State == codec.InFlight {
		return m.named.CanGrow(storyShare)
	}

	// A finished message keeps its history for free while the cache is nearly empty, never when it is nearly full, and
	// otherwise if the budget allows.
	isNearlyEmpty := fill.Bytes <= fill.MaxBytes/storyShare
	isNearlyFull := fill.Bytes > fill.MaxBytes/4*3
	return isNearlyEmpty || (!isNearlyFull && m.stories.spend(msg.Story(), fill))
}

// isLimitedByCount reports whether the cache will reach its number of finished messages within half of its memory, even
// if all further messages take size bytes. The other half is what the bodies of replies may take.
func (m *Mirror) isLimitedByCount(fill fillLevel, size int64) bool {
	if fill.MaxRecords == 0 {
		return false
	}

	averageSize := fill.Bytes / int64(max(1, m.named.Len()))
	further := int64(max(0, fill.MaxRecords-fill.Records))
	return fill.Bytes+further*max(size, averageSize) <= fill.MaxBytes/2
}

// put writes a message without waiting for slaves. It drops the trace unless there is spare memory, and the history of
// the attempts unless memory is ample. The caller holds m.mu.
func (m *Mirror) put(msg *codec.Envelope) (cache.Pos, error) {
	if msg.TraceSize() > 0 && m.amender.BorrowMemory() {
		at, err := m.putWithStory(msg)
		if !errors.Is(err, cache.ErrNoMemory) { // The trace must not keep a message from going on.
			return at, err
		}
	}

	msg.DropTrace()
	return m.putWithStory(msg)
}

// putWithStory is the part of put that decides about the history of the attempts.
func (m *Mirror) putWithStory(msg *codec.Envelope) (cache.Pos, error) {
	err := m.encode(msg)
	if err != nil {
		return cache.Pos{}, err
	}

	if len(msg.Story()) == 0 {
		return m.putEncoded(msg)
	}

	if m.hasRoomForStory(msg, m.encodedMemory(msg)) || m.moveStoryToSpareMemory(msg) {
		at, err := m.putEncoded(msg)
		if !errors.Is(err, cache.ErrNoMemory) { // the story must not keep a message from going on
			return at, err
		}
	}

	msg.DropStory()
	return m.putWithStory(msg)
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

// encodedMemory returns about how much memory the message in m.buf takes in the cache, apart from its trace.
func (m *Mirror) encodedMemory(msg *codec.Envelope) int64 {
	return int64(entryOverhead + len(msg.ID) + len(m.buf) - msg.TraceSize())
}

// putEncoded writes the message in m.buf.
func (m *Mirror) putEncoded(msg *codec.Envelope) (cache.Pos, error) {
	return m.named.Write(context.Background(), msg.ID, m.buf, msg.StaysInFlight())
}
