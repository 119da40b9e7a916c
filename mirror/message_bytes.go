package mirror

import (
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// A Message is the public view of the codec's envelope. This file converts between the two.

// Errors returned by [Unmarshal].
var (
	ErrNotMessage = codec.ErrNotMessage
	ErrVersion    = codec.ErrVersion
)

// Unmarshal decodes a message. The message's Payload shares the memory of b.
//
// The error is ErrNotMessage if b is not a message, and ErrVersion if only a later version can read it.
// It wraps io.ErrUnexpectedEOF if b is incomplete.
func Unmarshal(b []byte) (Message, error) {
	e, err := codec.Decode(b)
	return messageIn(&e), err
}

// AppendBinary appends the encoding of m to b.
func (m Message) AppendBinary(b []byte) ([]byte, error) { return m.envelope().AppendBinary(b) }

// MarshalBinary returns the bytes of m.
func (m Message) MarshalBinary() ([]byte, error) { return m.AppendBinary(nil) }

// ID returns the id of the message that is encoded in b, or nil if b is no message. It decodes nothing else, and the
// result shares the memory of b.
func ID(b []byte) []byte { return codec.ID(b) }

// WorkflowOf is like [ID] for the name of the message's workflow.
func WorkflowOf(b []byte) []byte { return codec.WorkflowOf(b) }

func messageIn(e *codec.Envelope) Message {
	m := Message{
		State:      State(e.State),
		ID:         e.ID,
		Workflow:   e.Workflow,
		Step:       e.Step,
		Attempts:   e.Attempts,
		Started:    e.Started,
		Updated:    e.Updated,
		Error:      e.Error,
		Payload:    e.Payload,
		Epoch:      e.Epoch,
		Begun:      e.Begun,
		Instance:   e.Instance,
		Digests:    e.Digests,
		DoneBy:     e.DoneBy,
		Diverged:   e.Diverged,
		Stamp:      e.Stamp,
		Repeats:    e.Repeats,
		Redone:     e.Redone,
		Repeated:   e.Repeated,
		FailedStep: e.FailedStep,
		Parcels:    e.Parcels,
		PartOf:     e.PartOf,
		private:    e.Private,
	}

	for _, s := range e.Steps {
		m.Steps = append(m.Steps, Step{s.Name, profiler.Kind(s.Kind), profiler.Phase(s.Phase), s.Order, s.Attempt})
	}
	return m
}

func (m *Message) envelope() codec.Envelope {
	e := codec.Envelope{
		State:      codec.State(m.State),
		ID:         m.ID,
		Workflow:   m.Workflow,
		Step:       m.Step,
		Attempts:   m.Attempts,
		Started:    m.Started,
		Updated:    m.Updated,
		Error:      m.Error,
		Payload:    m.Payload,
		Epoch:      m.Epoch,
		Begun:      m.Begun,
		Instance:   m.Instance,
		Digests:    m.Digests,
		DoneBy:     m.DoneBy,
		Diverged:   m.Diverged,
		Stamp:      m.Stamp,
		Repeats:    m.Repeats,
		Redone:     m.Redone,
		Repeated:   m.Repeated,
		FailedStep: m.FailedStep,
		Parcels:    m.Parcels,
		PartOf:     m.PartOf,
		Private:    m.private,
	}

	for _, s := range m.Steps {
		e.Steps = append(e.Steps, codec.Step{
			Name:    s.Name,
			Kind:    codec.StepKind(s.Kind),
			Phase:   codec.Phase(s.Phase),
			Order:   s.Order,
			Attempt: s.Attempt,
		})
	}
	return e
}
