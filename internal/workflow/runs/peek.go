package runs

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

// Lines is the journal of a run as undecoded lines of JSON. Listing runs reads many journals but needs few of their
// events, so it decodes only those.
type Lines []byte

// PeekJournal returns the journal of the run that a message stores, or nil if a part of it was evicted. Unlike
// [Engine.Read], it does not change the order of eviction.
func PeekJournal(m *codec.Envelope, blocks func() cachetypes.Blocks) (all Lines) {
	header, tail, _ := bytes.Cut(m.Payload, []byte("\n"))
	if !bytes.Contains(header, []byte(`"pages":`)) {
		return tail
	}

	_, h, _ := HeaderOf(m)
	from := blocks()
	for n := 1; n <= h.Pages; n++ {
		e, ok := from.Peek(pageKey(m.ID, n))
		if !ok {
			return nil
		}
		all = append(all, bytes.TrimPrefix(codec.FlowPayload(e.Value), []byte(pageMark))...)
	}
	return append(all, tail...)
}

// MayHaveSetback reports, without decoding the journal, whether a step has ever failed or been left without an outcome,
// or an attempt was interrupted.
func (l Lines) MayHaveSetback() bool {
	for line := range bytes.Lines(l) {
		if hasType(line, EventError) || hasType(line, EventInDoubt) || hasType(line, EventInterrupted) {
			return true
		}
	}
	return false
}

// hasType reports whether a line is an event of the given type. It relies on the type being the first field of an
// event, as it is in all releases.
func hasType(line []byte, name string) bool {
	return bytes.HasPrefix(line, []byte(`{"type":"`+name+`"`))
}

// Events decodes the events. It leaves out damaged ones.
func (l Lines) Events() (all []Event) {
	for line := range bytes.Lines(l) {
		var e Event
		if json.Unmarshal(line, &e) == nil {
			all = append(all, e)
		}
	}
	return all
}

// HasError reports whether matches is true for an error of a step or of the function.
func (l Lines) HasError(matches func(text string) bool) bool {
	for line := range bytes.Lines(l) {
		if !hasType(line, EventError) {
			continue
		}

		var e struct{ Error string }
		if json.Unmarshal(line, &e) == nil && matches(e.Error) {
			return true
		}
	}
	return false
}

// Unsettled returns the last event of each step that has failed or whose outcome is unknown, and that has not completed
// since. It leaves out a step whose first error was permanent.
func Unsettled(events []Event) (last []Event) {
	at := map[string]int{}
	for i, e := range events {
		if e.leavesOpen() {
			at[e.Step] = i
		} else if e.Type == EventCompleted {
			delete(at, e.Step)
		}
	}

	for _, i := range slices.Sorted(maps.Values(at)) {
		last = append(last, events[i])
	}
	return last
}
