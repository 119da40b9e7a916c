package runs

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// outcomeTypes has the types of the events that end a try of a step, or end a run without success.
var outcomeTypes = []string{
	EventCompleted, EventError, EventInDoubt, flowapi.Failed, flowapi.GivenUp, flowapi.Cancelled,
}

// Outcomes yields the events that have one of the outcomeTypes. Those of the type EventCompleted may lack all fields
// but Type, At, Step and TookUs.
func (l Lines) Outcomes(yield func(Event) bool) {
	for line := range bytes.Lines(l) {
		e, ok := peekCompleted(line)
		if !ok && slices.ContainsFunc(outcomeTypes, func(name string) bool { return hasType(line, name) }) {
			var whole Event
			ok = json.Unmarshal(line, &whole) == nil
			e = whole
		}
		if ok && !yield(e) {
			return
		}
	}
}

// peekCompleted reads the beginning of a completed step's line, many times faster than a decoder. It relies on the
// order in which all releases write the fields. ok is false for any other line, and for a name with an escape.
func peekCompleted(line []byte) (_ Event, ok bool) {
	rest, ok := bytes.CutPrefix(line, []byte(`{"type":"`+EventCompleted+`","at":`))
	if !ok {
		return Event{}, false
	}

	at, rest := cutNumber(rest)
	rest, hasStep := bytes.CutPrefix(rest, []byte(`,"step":"`))
	step, rest, _ := bytes.Cut(rest, []byte(`"`))
	rest, hasTook := bytes.CutPrefix(rest, []byte(`,"tookUs":`))
	took, _ := cutNumber(rest)

	ok = hasStep && hasTook && bytes.IndexByte(step, '\\') < 0
	return Event{Type: EventCompleted, At: at, Step: string(step), TookUs: took}, ok
}

// cutNumber returns the number with which a text begins, or 0, and the rest of the text.
func cutNumber(text []byte) (n int64, rest []byte) {
	rest = bytes.TrimLeft(text, "0123456789")
	n, _ = strconv.ParseInt(string(text[:len(text)-len(rest)]), 10, 64)
	return n, rest
}

// PeekEnd returns when a run has ended with this state. A signal, or a step that outlives the run, changes it later.
func PeekEnd(m *codec.Envelope, state string) int64 {
	_, rest, isInRecord := bytes.CutLast(m.Payload, []byte("\n"+`{"type":"`+state+`","at":`))
	if !isInRecord { // The event is in a page.
		return m.Updated
	}

	at, _ := cutNumber(rest)
	return at
}
