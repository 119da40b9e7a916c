package codec

import (
	"bytes"
	"encoding/binary"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// These limits apply to an [Envelope], which must also fit into a value of the cache.
const (
	MaxName   = 1 << 10 // bytes of its key, of its workflow, and of a step's name
	maxError  = 8 << 10 // bytes of its error
	MaxSteps  = 256     // number of its steps
	MaxDigest = 64      // bytes of a digest
)

// State is the part of a stage that an envelope stores outside its journal.
type State uint8

// The states of a message.
const (
	InFlight State = 1 + iota
	Done
	Failed
)

var stateNames = [...]string{"", "in-flight", "done", "failed"}

// String returns the word for the state in the command line and in the API.
func (s State) String() string {
	if s.valid() {
		return stateNames[s]
	}
	return "unknown"
}

func (s State) valid() bool { return s >= InFlight && s <= Failed }

// Envelope is the outer form that messages, runs and notes share in the cache. The documentation of mirror.Message,
// which is its public view, explains the fields. Its zero State is not valid.
type Envelope struct {
	ID               string // the key of the record
	Workflow, Step   string
	State            State
	Attempts         uint32
	Started, Updated int64
	Error            string
	Payload          []byte
	Epoch, Begun     uint64
	Steps            []Step
	Instance         string
	Digests, DoneBy  []string
	Stamp            string
	Repeats, Redone  bool
	Repeated         []string
	FailedStep       string
	Parcels          []string
	PartOf           string
	// Diverged is not stored. Whoever reads the envelope from the cache may set it.
	Diverged bool
	Private
}

// Private has the fields of an [Envelope] that only the codec reads.
type Private struct {
	doubtOf  string // the workflow that has left a publish with an unknown outcome, if that is not Workflow
	stranded bool   // whether the message has failed after it was left in flight, and has not completed since
	once     bool   // whether its workflow refuses duplicates, so that the archive has to recognise it
	journal  []byte // the encoded record.Journal; nil unless profiler.Step.Deliver has written the message last
	// story is the encoded history of the attempts (record.Story), or nil. It is empty but not nil if that
	// history was dropped to save memory.
	story []byte
	// trace is the encoded record.Trace, or nil. It refers to Step, Started, Attempts and the effects in the journal.
	trace []byte
	// labelsDropped is record.Trace.LabelsDropped. It stays when the trace is dropped.
	labelsDropped bool
}

// Kind says what the envelope contains.
func (m *Envelope) Kind() record.Kind {
	isEngines := bytes.HasPrefix(m.Payload, []byte(FlowMark))
	switch {
	case isEngines && strings.HasPrefix(m.ID, RunPrefix):
		return record.Run
	case isEngines && IsNoteKey(m.ID):
		return record.Note
	case m.journal != nil:
		return record.Delivery
	case m.PartOf != "":
		return record.Parcel
	}
	return record.Reported
}

// IsMessage reports whether the envelope contains neither a run nor a note.
func (m *Envelope) IsMessage() bool { return m.Kind().IsMessage() }

// IsDelivery reports whether profiler.Step.Deliver has written the message last.
func (m *Envelope) IsDelivery() bool { return m.Kind() == record.Delivery }

// StaysInFlight reports whether the cache has to keep the envelope in flight. It never does so for a parcel, because a
// program takes each entry in flight for the input of a workflow.
func (m *Envelope) StaysInFlight() bool { return m.State == InFlight && m.PartOf == "" }

// HasLooseEnd reports whether record.Record.Loose is set.
func (m *Envelope) HasLooseEnd() bool { return m.journalFlags()&flagLoose != 0 }

// HasOverruledCancel reports whether record.Record.OverruledCancel is set.
func (m *Envelope) HasOverruledCancel() bool { return m.journalFlags()&flagOverruled != 0 }

// HasSucceededAtOnce reports whether a delivery has completed its message without a failed attempt before. Its record
// then has no error, because it keeps no history, and its effects have dropped their results.
func (m *Envelope) HasSucceededAtOnce() bool {
	hasHistory := m.story != nil || len(m.Steps) > 0
	return m.State == Done && !hasHistory && m.journalFlags()&flagOpen == 0
}

// DetailSize returns the number of bytes in the story and the trace, which only an operator reads.
func (m *Envelope) DetailSize() int { return len(m.story) + len(m.trace) }

// DropDetails drops the story and the trace.
func (m *Envelope) DropDetails() {
	m.DropStory()
	m.DropTrace()
}

// journalFlags returns the number with which the journal begins, or 0 if there is none.
func (m *Envelope) journalFlags() uint64 {
	flags, _ := binary.Uvarint(m.journal)
	return flags
}
