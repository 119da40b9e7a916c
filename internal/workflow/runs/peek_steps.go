package runs

import (
	"bytes"
	"encoding/json"
	"strconv"
)

// StepEnds yields the events of the types EventCompleted and EventError. The former may lack all fields but Type, At,
// Step and TookUs.
func (l Lines) StepEnds(yield func(Event) bool) {
	for line := range bytes.Lines(l) {
		e, ok := peekCompleted(line)
		if !ok && (hasType(line, EventCompleted) || hasType(line, EventError)) {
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
