package codec

import "bytes"

// skim reads the state, the attempts, the start, the flags of the source, the journal, the story and the trace of a
// message into an empty envelope. It returns false for any other value. It only steps over the other fields, so it is
// much quicker than [Decode], and allocates nothing.
func (m *Envelope) skim(b []byte) bool {
	if !hasHeader(b) {
		return false
	}

	r := reader{rest: b[stateOffset+1:]}
	m.State = State(b[stateOffset])
	m.Attempts = uint32(r.number())
	m.Started = r.signed()
	r.number() // updated

	r.skipTexts(4) // id, workflow, step and error
	if bytes.HasPrefix(r.text(), []byte(FlowMark)) && FlowPayload(b) != nil {
		return false
	}

	if len(r.rest) > 0 {
		r.number() // epoch
		r.number() // begun
		for range r.count() {
			r.text()   // the name of a step
			r.bytes(2) // its kind and phase
			r.number() // its order
			r.number() // its attempt
		}
	}
	if len(r.rest) > 0 {
		r.text() // instance
	}

	m.skimTagged(&r)
	return m.State.valid() && !r.damaged
}

// skimTagged is the part of skim for the fields that begin with a tag. It stops after the last one that it needs.
func (m *Envelope) skimTagged(r *reader) {
	for last := uint8(0); len(r.rest) > 0 && r.rest[0] > last && r.rest[0] <= traceTag; {
		last = r.bytes(1)[0]

		switch last {
		case digestsTag, doneByTag, repeatedTag, parcelsTag:
			r.skipTexts(r.count())
		case sourceTag:
			if flags := r.bytes(1); flags != nil {
				m.setSourceFlags(flags[0])
			}
			r.text() // the stamp
		case journalTag:
			m.journal = r.bytes(r.number())
		case storyTag:
			m.story = r.bytes(r.number())
		case traceTag:
			m.trace = r.bytes(r.number())
		default:
			r.text()
		}
	}
}
