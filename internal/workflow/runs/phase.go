package runs

import (
	"bytes"
	"encoding/json"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// PhaseOf returns the phase of the run that m stores, or "" if that is not running. The phase follows from the stored
// record, so slaves have it too, whichever release the master runs.
func (e *Engine) PhaseOf(m *codec.Envelope, h *Header) string {
	switch {
	case h.State != flowapi.Running:
		return ""
	case h.Open && m.Epoch >= e.cfg.Cache.Pos().Epoch:
		return flowapi.Working
	case h.Open, h.Wake <= time.Now().UnixMilli(): // the attempt of an earlier master has to be resumed
		return flowapi.Queued
	case e.store.awaitsTry(m, h):
		return flowapi.Retrying
	case h.Listens:
		return flowapi.Waiting
	}
	return flowapi.Sleeping
}

// awaitsTry reports whether a failed step of a run is waiting for its next try. Listing the runs calls it for each
// waiting run, so it decodes only the lines that may matter.
func (s store) awaitsTry(m *codec.Envelope, h *Header) (awaits bool) {
	_, lines, _ := bytes.Cut(m.Payload, []byte("\n"))
	var paged []byte
	for n := 1; n <= h.Pages; n++ {
		page, _ := s.get(pageKey(m.ID, n))
		paged = append(paged, bytes.TrimPrefix(page.Payload, []byte(pageMark))...)
	}
	if paged != nil {
		lines = append(paged, lines...)
	}

	for line := range bytes.Lines(lines) {
		// The search for EventRetried also finds EventRetriedNow, whose name begins with the same text.
		if !bytes.Contains(line, []byte(EventError)) && !bytes.Contains(line, []byte(EventRetried)) {
			continue
		}

		var event Event
		_ = json.Unmarshal(line, &event) // a line that cannot be read has no type
		switch event.Type {
		case EventError:
			awaits = awaits || event.Until > time.Now().UnixMilli()
		case EventRetried, EventRetriedNow: // a retry ends the pauses of all steps
			awaits = false
		}
	}
	return awaits
}

// maxAwaited is how many signal names the journal records for one wait, however many signals that waits for.
const maxAwaited = 4

// truncateSignals returns at most maxAwaited signals, and a marker if there are more. A loop that waits for any of n
// children would otherwise store n² names.
func truncateSignals(signals []string) []string {
	if len(signals) <= maxAwaited {
		return signals
	}
	return append(signals[:maxAwaited:maxAwaited], flowapi.MoreSignals+"#1")
}

// Awaited returns the names of the first few signals that the open waits of a journal wait for. A child appears as
// (WORKFLOW). A stored wait may lack them.
func Awaited(events []Event) (names []string) {
	var open []string
	ended := map[string]bool{}
	for _, e := range slices.Backward(events) {
		if e.Type == EventCompleted || e.Type == EventError {
			ended[e.Step] = true
		}
		if e.Type == EventSleep && !ended[e.Step] {
			open = append(open, e.Awaits...)
			ended[e.Step] = true // this wait has replaced any earlier one at its position
		}
	}

	for _, signal := range truncateSignals(open) {
		names = append(names, nameOf(signal))
	}
	return slices.Compact(names)
}

// WakesAt returns when a waiting run goes on by itself, or 0 if there is no such time.
func (h *Header) WakesAt() int64 {
	if h.Wake <= time.Now().UnixMilli() || Endless(h.Wake) {
		return 0
	}
	return h.Wake
}
