package workflows

import (
	"bytes"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
)

// Repeated derives the steps that may have had their effect twice from the journal.
func (k Runs) Repeated(m *kinds.Entry) []string { return repeatedStepsOf(m, k.journalWithSetbacks(m)) }

// MayRepeat is a quick test that is true for each run with repeated steps.
func (Runs) MayRepeat(m *kinds.Entry) bool {
	// If a part of the journal is stored in separate pages, the record alone cannot rule a repetition out.
	hasPages := bytes.Contains(m.Payload, []byte(`"pages":`))
	return hasPages || len(m.Repeated) > 0 || runs.Lines(m.Payload).MayHaveSetback()
}

// journalWithSetbacks returns the events of a run if a step of it may have failed or been interrupted, or else nil.
func (k Runs) journalWithSetbacks(m *kinds.Entry) []runs.Event {
	if lines := runs.PeekJournal(&m.Envelope, k.Entries.Blocks); lines.MayHaveSetback() {
		return lines.Events()
	}
	return nil
}

// repeatedStepsOf is like [Runs.Repeated], given the result of journalWithSetbacks.
func repeatedStepsOf(m *kinds.Entry, journal []runs.Event) []string {
	if journal == nil {
		return m.Repeated
	}

	names := repeatsInJournal(journal, m.Open())
	for _, name := range m.Repeated { // Both sides of a split have run these.
		names = record.WithName(names, name, record.MaxRepeated)
	}
	return names
}

// repeatsInJournal returns the names of the steps of a run that have begun again.
func repeatsInJournal(events []runs.Event, open []codec.Step) (names []string) {
	add := func(slot string) {
		if name := stepName(slot); len(names) < record.MaxRepeated && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}

	seen := repeatFinder{tried: map[string]bool{}}
	for _, e := range events {
		if seen.noteEvent(&e) {
			add(e.Step)
		}
	}
	for _, s := range open {
		if seen.noteTry(s.Name) {
			add(s.Name)
		}
	}
	return names
}

// stepName removes the number of the call from a step in a run's journal, which has the form NAME#n.
func stepName(slot string) string { return slot[:max(0, strings.LastIndexByte(slot, '#'))] }

// repeatFinder follows the journal of a run, and finds the steps that begin again after an error, or after an attempt
// that has ended without their outcome. The start of a step is stored late, so the first step after an interruption
// counts as repeated too.
type repeatFinder struct {
	tried       map[string]bool
	interrupted bool
}

// noteEvent processes the next event, and reports whether it ends a repetition of its step.
func (t *repeatFinder) noteEvent(e *runs.Event) bool {
	switch {
	case e.Type == runs.EventInterrupted:
		t.interrupted = true
	case e.Type == runs.EventInDoubt && !t.tried[e.Step]:
		t.tried[e.Step] = true
	case e.Step == "", codec.RunReasonOf(e.Error) == record.RunCancelled:
		return false // a cancel is raised in place of the step
	case e.Type == runs.EventCompleted, e.Type == runs.EventError, e.Type == runs.EventInDoubt:
		return t.noteTry(e.Step)
	}
	return false
}

// noteTry notes a try of a step, and reports whether it is a repetition.
func (t *repeatFinder) noteTry(slot string) bool {
	// A step of the library has no effect, so it is never a repetition.
	if isLibraryStep(slot) {
		t.interrupted = t.interrupted && flowapi.PathOf(slot) != ""
		return false
	}

	again := t.tried[slot] || t.interrupted
	t.tried[slot] = true
	t.interrupted = false
	return again
}

// isLibraryStep reports whether a step belongs to the library, as a sleep does. Such a step has no effect.
func isLibraryStep(slot string) bool { return strings.HasPrefix(slot, "(") }
