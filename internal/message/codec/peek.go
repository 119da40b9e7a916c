package codec

import (
	"bytes"
	"encoding/binary"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// The functions of this file read one fact of a value, and allocate nothing.

// ID returns the id of the message that is encoded in b, or nil if b is no message. It decodes nothing else, and the
// result shares the memory of b.
func ID(b []byte) []byte {
	id, _ := cutID(b)
	return id
}

// WorkflowOf is like [ID] for the name of the message's workflow.
func WorkflowOf(b []byte) []byte {
	_, rest := cutID(b)
	name, _ := cutText(rest, 0)
	return name
}

// StateOf returns the state of the envelope in b, or 0 if b is none.
func StateOf(b []byte) State {
	if ID(b) == nil {
		return 0
	}
	return State(b[stateOffset])
}

// FlowPayload is like [ID] for the payload of a run or a note. It returns nil for any other value.
func FlowPayload(b []byte) (payload []byte) {
	id, rest := cutID(b)
	if !bytes.HasPrefix(id, []byte(RunPrefix)) && !bytes.HasPrefix(id, []byte(NotePrefix)) {
		return nil
	}

	for range 4 { // workflow, step and error come first
		payload, rest = cutText(rest, 0)
	}
	if !bytes.HasPrefix(payload, []byte(FlowMark)) {
		return nil
	}
	return payload
}

// HasOpenAttempt reports whether the last attempt of a run in flight has not ended, given its [FlowPayload].
func HasOpenAttempt(payload []byte) bool {
	header, _, _ := bytes.Cut(payload, []byte("\n"))

	// The search is for "open":true without its first two bytes, because it is fastest if it begins with a rare byte.
	return bytes.Contains(header, []byte(`pen":true`))
}

// IsDropped reports whether a value is a message whose failure has the reason record.Dropped.
func IsDropped(b []byte) bool { return string(ErrorOf(b)) == wordings[record.Dropped].before }

// IsStranded is like [record.Record.IsStranded] for a value.
func IsStranded(b []byte) bool {
	if StateOf(b) != Failed {
		return false
	}

	var m Envelope
	ok := m.skim(b)
	return ok && m.stranded && string(ErrorOf(b)) != cancelledText
}

// MayNeedOperator is true for each message that has a [record.Concern], and false for most others.
func MayNeedOperator(b []byte) bool {
	var m Envelope
	ok := m.skim(b)
	hasNote := m.journalFlags()&(flagLoose|flagOverruled|flagSetAside) != 0
	hasFailed := m.State == Failed && (m.journal != nil || m.stranded)
	return ok && (hasNote || hasFailed)
}

// DetailSize is like [Envelope.DetailSize] for a value. It returns 0 if that is no message. Every copy of the cache
// calls it for each write.
func DetailSize(b []byte) int {
	var m Envelope
	if m.skim(b) {
		return m.DetailSize()
	}
	return 0
}

// Outline returns the outline of the message in flight in a value. That has the stage, the numbers, the times and the
// story, but no texts and no lists. The result has record.StageNew for any other value.
func Outline(b []byte) record.Record {
	var m Envelope
	ok := m.skim(b)
	if !ok || m.State != InFlight {
		return record.Record{}
	}

	r := record.New(m.Kind(), "", "", m.Stage())
	r.Attempts = m.Attempts
	r.Began = m.Started
	if j, err := parseJournal(reader{rest: m.journal, skims: true}); err == nil {
		r.Journal = j
		r.EncodedStory = m.story
	} else {
		m.inferJournal(&r)
	}
	return r
}

// ErrorOf is like [ID] for the error of a message.
func ErrorOf(b []byte) (text []byte) {
	_, rest := cutID(b)
	for range 3 { // The workflow and the step come first.
		text, rest = cutText(rest, 0)
	}
	return text
}

// hasHeader reports whether b begins like an envelope of the present version.
func hasHeader(b []byte) bool {
	return len(b) > stateOffset && [3]byte(b) == [3]byte{mark0, mark1, version}
}

// cutID returns the id of the message that is encoded in b, and the bytes after it. Both are nil if b is no message.
func cutID(b []byte) (id, rest []byte) {
	if !hasHeader(b) {
		return nil, nil
	}
	return cutText(b[4:], 3) // attempts, started and updated come first
}

// cutText skips the given count of numbers, and returns the text that follows them.
func cutText(b []byte, numbers int) (text, rest []byte) {
	var size uint64
	for range numbers + 1 {
		var n int
		size, n = binary.Uvarint(b)
		if n <= 0 {
			return nil, nil
		}
		b = b[n:]
	}
	if size > uint64(len(b)) {
		return nil, nil
	}
	return b[:size], b[size:]
}
