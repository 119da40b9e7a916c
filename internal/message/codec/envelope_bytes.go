package codec

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// These are the bytes of an envelope, integers as in encoding/binary's varints:
//
//	0      f5 4d       no UTF-8 text begins with these
//	2      version     1
//	3      state       1 in flight, 2 done, 3 failed
//	4      attempts    uvarint
//	       started     varint, ms since 1970 UTC
//	       updated     varint, ms after started
//	       ID, workflow, step, error, payload: each a uvarint length and as many bytes
//	       epoch       uvarint, of the term under which the attempt began
//	       begun       uvarint, orders the attempts of one process
//	       steps       uvarint: how many follow
//	         each:     name (length and bytes), kind, phase, uvarint order, uvarint attempt
//	       instance    length and bytes, if it is known or a list follows
//	       digests     if there are any: the byte 1, a uvarint count, and length and bytes of each
//	       done by     the same with the byte 2: other workflows that have completed this id
//	       repeated    the same with the byte 3: producers that may have published twice
//	       source      the byte 4, a byte of flags (1: the source repeats, 2: begun again when done,
//	                   4: failed after it was inherited, 8: begun with Once), and length and bytes of the stamp
//	       journal     the byte 5, and length and bytes of what profiler.Step.Deliver stores: the effects with their
//	                   results, and a request's hash and response (journal.go)
//	       parcels     a list with the byte 6: the ids of their own that its steps have had
//	       failed      the byte 7, and length and bytes of the step that failed, if that is not the last one
//	       part of     the byte 8, and length and bytes of the id of the message to which this parcel belongs
//	       doubt of    the byte 9, and length and bytes of the other workflow that has left publishes in doubt
//	       story       the byte 10, and length and bytes of the attempts (story.go);
//	                   the length 0 says that they were dropped
//	       trace       the byte 11, and length and bytes of the labels and the times of the steps (trace.go)
//	       unlabelled  the byte 12 alone, if labels were dropped to save memory
//
// A stored value may end after the payload. Readers skip further bytes at
// the end, because later versions add fields there. These keep the version 1 as long as
// old readers still understand the rest.
//
// The times are from the writer's wall clock, and only for people. Nothing here orders
// messages by them.
const (
	mark0       = 0xf5 // first byte of an encoded message; never occurs in UTF-8 text
	mark1       = 'M'
	version     = 1
	stateOffset = 3 // index of the state

	digestsTag  = 1 // the byte before the digests
	doneByTag   = 2 // the byte before the workflows that have completed the message
	repeatedTag = 3 // the byte before the producers that were repeated
	sourceTag   = 4 // the byte before the flags and the stamp
	journalTag  = 5 // the byte before the journal of a delivery
	parcelsTag  = 6 // the byte before Envelope.Parcels
	failedTag   = 7 // the byte before the step that has failed
	partOfTag   = 8 // the byte before Envelope.PartOf
	doubtOfTag  = 9 // the byte before Envelope.doubtOf
	// storyTag is the byte before the history of the attempts.
	storyTag = 10
	// traceTag is the byte before the labels and the times of the steps.
	traceTag = 11
	// labelsDroppedTag is the byte that says that labels were dropped.
	labelsDroppedTag = 12

	// These are the bits of the byte that follows sourceTag.
	repeatsFlag  = 1
	redoneFlag   = 2
	strandedFlag = 4
	onceFlag     = 8
)

// Errors returned by [Decode].
var (
	ErrNotMessage = errors.New("mirror: the cache value is not an encoded message")
	ErrVersion    = errors.New("mirror: the message was encoded by a newer version of interlok-ha")
)

// AppendBinary appends the encoding of m to b.
func (m Envelope) AppendBinary(b []byte) ([]byte, error) {
	c := cursor{buf: append(b, mark0, mark1, version)}
	m.fields(&c)
	if c.err != nil {
		return b, fmt.Errorf("mirror: cannot encode a message: %w", c.err)
	}
	return c.buf, nil
}

// MarshalBinary returns the bytes of m.
func (m Envelope) MarshalBinary() ([]byte, error) { return m.AppendBinary(nil) }

// Decode decodes an envelope. The message's Payload shares the memory of b.
//
// The error is ErrNotMessage if b is not a message, and ErrVersion if only a later version can read it.
// It wraps io.ErrUnexpectedEOF if b is incomplete.
func Decode(b []byte) (Envelope, error) {
	if len(b) < 2 || b[0] != mark0 || b[1] != mark1 {
		return Envelope{}, ErrNotMessage
	}
	var m Envelope
	var v byte
	c := cursor{buf: b[2:], decoding: true}
	byteField(&c, &v)
	if c.err == nil && v != version {
		return m, ErrVersion
	}

	m.fields(&c)
	if c.err != nil {
		return Envelope{}, fmt.Errorf("mirror: cannot decode a message: %w", c.err)
	}

	// A master of 0.8.0 lists the checkpoint that a later one has stored among the steps.
	if m.journal != nil {
		m.Steps = slices.DeleteFunc(m.Steps, func(s Step) bool { return s.Name == checkpointName })
	}
	return m, nil
}

// fields encodes or decodes the fields that follow the version.
func (m *Envelope) fields(c *cursor) {
	byteField(c, &m.State)
	if !m.State.valid() {
		c.fail(fmt.Errorf("unknown message state %d", m.State))
	}

	numberField(c, &m.Attempts, math.MaxUint32)
	c.signed(&m.Started)
	took := m.Updated - m.Started // if this overflows, the addition below overflows back
	c.signed(&took)
	m.Updated = m.Started + took

	textField(c, &m.ID, MaxName)
	textField(c, &m.Workflow, MaxName)
	textField(c, &m.Step, MaxName)
	textField(c, &m.Error, maxError)
	textField(c, &m.Payload, math.MaxInt)

	// A stored message may end here, without the optional fields.
	if c.decoding && !c.hasMore() {
		return
	}
	if !c.decoding && m.endsAfterPayload() {
		return
	}

	numberField(c, &m.Epoch, math.MaxUint64)
	numberField(c, &m.Begun, math.MaxUint64)

	steps := len(m.Steps)
	numberField(c, &steps, MaxSteps)
	if c.err == nil && c.decoding && steps > 0 {
		m.Steps = make([]Step, steps)
	}
	for i := range m.Steps {
		c.step(&m.Steps[i])
	}

	if c.hasMore() || m.Instance != "" || m.hasTagged() {
		textField(c, &m.Instance, MaxName)
	}

	c.list(digestsTag, &m.Digests, MaxSteps, MaxDigest)
	c.list(doneByTag, &m.DoneBy, record.MaxDoneBy, MaxName)
	c.list(repeatedTag, &m.Repeated, record.MaxDoneBy, MaxName)
	c.source(m)
	c.optionalBytes(journalTag, &m.journal)
	c.list(parcelsTag, &m.Parcels, record.MaxListed, MaxName)
	c.optionalText(failedTag, &m.FailedStep, MaxName)
	c.optionalText(partOfTag, &m.PartOf, MaxName)
	c.optionalText(doubtOfTag, &m.doubtOf, MaxName)
	c.optionalBytes(storyTag, &m.story)
	c.optionalBytes(traceTag, &m.trace)
	c.optionalFlag(labelsDroppedTag, &m.labelsDropped)
}

// hasTagged reports whether m has any of the optional fields that begin with a tag.
func (m *Envelope) hasTagged() bool {
	lists := len(m.Digests) + len(m.DoneBy) + len(m.Repeated) + len(m.Parcels)
	texts := len(m.FailedStep) + len(m.PartOf) + len(m.doubtOf)
	hasBytes := m.journal != nil || m.story != nil || m.trace != nil
	hasFlags := m.labelsDropped || m.hasSource()
	return lists+texts > 0 || hasBytes || hasFlags
}

// hasSource reports whether m has any of the fields that follow sourceTag.
func (m *Envelope) hasSource() bool {
	hasRepetitionFlag := m.Repeats || m.Redone || m.once
	return hasRepetitionFlag || m.stranded || m.Stamp != ""
}

// endsAfterPayload reports whether all fields that are encoded after the payload are empty.
func (m *Envelope) endsAfterPayload() bool {
	hasAttemptFields := m.Epoch|m.Begun != 0 || len(m.Steps) > 0 || m.Instance != ""
	return !hasAttemptFields && !m.hasTagged()
}

// step encodes or decodes one step.
func (c *cursor) step(s *Step) {
	textField(c, &s.Name, MaxName)
	byteField(c, &s.Kind)
	byteField(c, &s.Phase)
	numberField(c, &s.Order, math.MaxUint32)
	numberField(c, &s.Attempt, math.MaxUint32)
}

// list encodes or decodes an optional list of texts, which begins with the given tag.
func (c *cursor) list(tag uint8, texts *[]string, maxCount uint64, maxLen int) {
	count := len(*texts)
	if follows := c.hasMore() && c.buf[0] == tag; count == 0 && !follows {
		return
	}

	byteField(c, &tag)
	numberField(c, &count, maxCount)
	if c.err == nil && c.decoding && count > 0 {
		*texts = make([]string, count)
	}
	for i := range *texts {
		textField(c, &(*texts)[i], maxLen)
	}
}

// optionalText encodes or decodes a text that begins with the given tag, and is left out if it is empty.
func (c *cursor) optionalText(tag uint8, v *string, maxLen int) {
	if follows := c.hasMore() && c.buf[0] == tag; *v != "" || follows {
		byteField(c, &tag)
		textField(c, v, maxLen)
	}
}

// optionalBytes is like optionalText for bytes, which are left out if they are nil.
func (c *cursor) optionalBytes(tag uint8, v *[]byte) {
	if follows := c.hasMore() && c.buf[0] == tag; *v != nil || follows {
		if *v == nil {
			*v = []byte{} // textField leaves empty bytes unchanged
		}
		byteField(c, &tag)
		textField(c, v, math.MaxInt)
	}
}

// optionalFlag encodes or decodes a tag that stands alone, and is left out unless v is true.
func (c *cursor) optionalFlag(tag uint8, v *bool) {
	if follows := c.hasMore() && c.buf[0] == tag; *v || follows {
		*v = true
		byteField(c, &tag)
	}
}

// source encodes or decodes the flags and the stamp of a message, if it has any.
func (c *cursor) source(m *Envelope) {
	if follows := c.hasMore() && c.buf[0] == sourceTag; !m.hasSource() && !follows {
		return
	}

	tag := uint8(sourceTag)
	flags := uint8(0)
	if m.Repeats {
		flags |= repeatsFlag
	}
	if m.Redone {
		flags |= redoneFlag
	}
	if m.stranded {
		flags |= strandedFlag
	}
	if m.once {
		flags |= onceFlag
	}

	byteField(c, &tag)
	byteField(c, &flags)
	m.setSourceFlags(flags)
	textField(c, &m.Stamp, delivery.MaxStamp)
}

// setSourceFlags sets the fields that the byte after sourceTag stores.
func (m *Envelope) setSourceFlags(flags uint8) {
	m.Repeats = flags&repeatsFlag != 0
	m.Redone = flags&redoneFlag != 0
	m.stranded = flags&strandedFlag != 0
	m.once = flags&onceFlag != 0
}
