package codec

import (
	"encoding/binary"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A trace is a series of items, with the labels first. Numbers and texts are as in a journal. Each item begins with a
// number, its head, whose two lowest bits are the form. The next two bits are a detail, and the rest is the number n.
//
//	form 0   a step whose name the envelope has already: n is 0 for its field Step, and otherwise the place of an
//	         effect in the journal, from 1
//	form 1   a step whose name follows in n bytes
//	form 2   the same, and then the id of an effect as a text
//	         In these three, the detail is the outcome: 0 none, 1 failed, 2 completed, 3 permanent. Two fields follow:
//	           began   varint, µs after the end of the step before, or after the envelope's field Started
//	           took    number, µs
//	form 3   with the detail 0: the following steps belong to the attempt n before the last one
//	         with the detail 1: a label, whose name follows in n bytes, and then its value as a text
//	         with the detail 2: n is the record.Omission. This item ends a trace of 32 or more steps. Without it,
//	         such a trace may lack any step.
//
// Readers stop at any other item, because later versions may add some.
const (
	formKnownName = iota
	formName
	formNameAndID
	formOther

	detailAttempt = 0
	detailLabel   = 1
	detailOmits   = 2
)

// traceHead is the number with which an item of a trace begins.
type traceHead struct{ form, detail, n uint64 }

func (h traceHead) appendTo(b []byte) []byte {
	return binary.AppendUvarint(b, h.n<<4|h.detail<<2|h.form)
}

func (r *reader) traceHead() traceHead {
	number := r.number()
	return traceHead{form: number & 3, detail: number >> 2 & 3, n: number >> 4}
}

// bytes reads n bytes.
func (r *reader) bytes(n uint64) (b []byte) {
	if n > uint64(len(r.rest)) {
		r.rest = nil
		r.damaged = true
		return nil
	}

	b, r.rest = r.rest[:n:n], r.rest[n:]
	return b
}

// appendTrace appends the trace of r, whose last attempt has begun at started, in ms since 1970.
func appendTrace(b []byte, r *record.Record, started int64) []byte {
	for _, l := range r.Trace.Labels {
		b = traceHead{formOther, detailLabel, uint64(len(l.Name))}.appendTo(b)
		b = appendText(append(b, l.Name...), l.Value)
	}

	attempt := r.Attempts
	previousEnd := started * 1000
	for i := range r.Trace.Timings {
		t := &r.Trace.Timings[i]
		if t.Attempt > r.Attempts { // The attempt was withdrawn.
			break
		}
		if t.Attempt != attempt {
			attempt = t.Attempt
			b = traceHead{formOther, detailAttempt, uint64(r.Attempts - attempt)}.appendTo(b)
		}

		b = appendTimingName(b, r, t)
		b = binary.AppendUvarint(binary.AppendVarint(b, t.Began-previousEnd), uint64(t.Took))
		previousEnd = t.Began + t.Took
	}

	if len(r.Trace.Timings) >= record.AllTimings {
		b = traceHead{formOther, detailOmits, uint64(r.Trace.Omits)}.appendTo(b)
	}
	return b
}

// appendTimingName appends the head of a step's item, and its name unless the record has that elsewhere.
func appendTimingName(b []byte, r *record.Record, t *record.Timing) []byte {
	outcome := uint64(slices.Index(actOutcomes[:], t.Outcome))
	if t.Name == r.Step && t.ID == "" {
		return traceHead{formKnownName, outcome, 0}.appendTo(b)
	}

	if r.Kind == record.Delivery {
		for i := range min(len(r.Effects), record.AllTimings) {
			if e := &r.Effects[i]; e.Name == t.Name && e.ID == t.ID {
				return traceHead{formKnownName, outcome, uint64(i) + 1}.appendTo(b)
			}
		}
	}

	if t.ID == "" {
		return append(traceHead{formName, outcome, uint64(len(t.Name))}.appendTo(b), t.Name...)
	}
	b = append(traceHead{formNameAndID, outcome, uint64(len(t.Name))}.appendTo(b), t.Name...)
	return appendText(b, t.ID)
}

// label reads the next item if that is a label.
func (r *reader) label() (name, value []byte, isLabel bool) {
	next := *r
	h := next.traceHead()
	if h.form != formOther || h.detail != detailLabel {
		return nil, nil, false
	}

	name = next.bytes(h.n)
	value = next.text()
	*r = next
	return name, value, !r.damaged
}

// Labels returns the labels of the message.
func (m *Envelope) Labels() (all []record.Label) {
	r := reader{rest: m.trace}
	for name, value, isLabel := r.label(); isLabel; name, value, isLabel = r.label() {
		all = append(all, record.Label{Name: string(name), Value: string(value)})
	}
	return all
}

// HasLabel reports whether the message has this label. It allocates nothing.
func (m *Envelope) HasLabel(l record.Label) bool {
	r := reader{rest: m.trace}
	for name, value, isLabel := r.label(); isLabel; name, value, isLabel = r.label() {
		if string(name) == l.Name {
			return string(value) == l.Value
		}
	}
	return false
}

// Trace decodes the trace of the message, given the effects of its record. It stops at a damaged item, because a trace
// must not keep its message from running.
func (m *Envelope) Trace(effects []record.Effect) record.Trace {
	t := record.Trace{Labels: m.Labels(), LabelsDropped: m.labelsDropped}
	t.Timings, t.Omits = m.appendTimings(nil, effects)
	return t
}

// appendTimings appends the times of the steps in the trace to an empty list, and returns which it omits.
func (m *Envelope) appendTimings(all []record.Timing, effects []record.Effect) ([]record.Timing, record.Omission) {
	r := reader{rest: m.trace}
	for isLabel := true; isLabel; {
		_, _, isLabel = r.label()
	}

	attempt := m.Attempts
	previousEnd := m.Started * 1000
	for len(r.rest) > 0 && len(all) <= record.MaxTimings {
		h := r.traceHead()
		t := record.Timing{Outcome: actOutcomes[h.detail], Attempt: attempt}
		switch {
		case h.form == formOther && h.detail == detailAttempt:
			attempt = m.Attempts - uint32(h.n)
			continue
		case h.form == formOther && h.detail == detailOmits:
			return all, record.Omission(min(h.n, uint64(record.OmitsExtremes)))
		case h.form == formOther, h.form == formKnownName && h.n > uint64(len(effects)), len(all) == record.MaxTimings:
			return all, record.OmitsExtremes
		case h.form == formKnownName && h.n == 0:
			t.Name = m.Step
		case h.form == formKnownName:
			t.Name = effects[h.n-1].Name
			t.ID = effects[h.n-1].ID
		default:
			t.Name = string(r.bytes(h.n))
		}
		if h.form == formNameAndID {
			t.ID = r.string()
		}

		t.Began = previousEnd + r.signed()
		t.Took = int64(r.number())
		if r.damaged {
			break
		}
		previousEnd = t.Began + t.Took
		all = append(all, t)
	}

	if len(all) >= record.AllTimings {
		return all, record.OmitsExtremes
	}
	return all, record.OmitsNothing
}

// TraceSize returns the number of bytes in the encoded trace.
func (m *Envelope) TraceSize() int { return len(m.trace) }

// DropTrace removes the labels and the times of the steps. If the message had labels, it keeps a mark that says so.
func (m *Envelope) DropTrace() {
	_, _, hasLabels := (&reader{rest: m.trace}).label()
	m.labelsDropped = m.labelsDropped || hasLabels
	m.trace = nil
}

// LacksLabels reports whether [Envelope.DropTrace] has ever removed labels from the message.
func (m *Envelope) LacksLabels() bool { return m.labelsDropped }
