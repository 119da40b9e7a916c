package runs

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// The two versions of a run have the events from before the split in common. A step that has a try behind those in each
// version has run on both sides.

// sharedEvents returns how many events at the beginning of the two journals are the same.
func sharedEvents(a, b []Event) int {
	count := min(len(a), len(b))
	for i := range count {
		isSameFact := a[i].Type == b[i].Type && a[i].Step == b[i].Step
		isSameOrigin := a[i].At == b[i].At && a[i].Instance == b[i].Instance
		if !isSameFact || !isSameOrigin {
			return i
		}
	}
	return count
}

// triesBehind returns the last try of each step that v has run behind its first shared events.
func (v *version) triesBehind(shared int) map[string]Event {
	if shared == len(v.events) {
		return nil
	}

	events := slices.Clip(v.events)
	for _, s := range v.Message.Open() {
		events = append(events, Event{Type: EventInDoubt, Step: s.Name, Began: v.Began[s.Name]})
	}

	var instance string
	tries := map[string]Event{}
	for i, e := range events {
		if e.Type == EventAttempt {
			instance = e.Instance
		}

		// An older doubt is about a try of the master before the split.
		isOwnDoubt := e.Type == EventInDoubt && e.Began >= events[shared].At
		hasEnded := e.Type == EventCompleted || e.Type == EventError
		hasRun := hasEnded || isOwnDoubt
		if i < shared || !e.isOfProgramsStep() || !hasRun {
			continue
		}

		try := Event{Type: e.Type, At: max(e.At, e.Began), Instance: instance, Step: e.Step, TookUs: e.TookUs}
		try.Error = record.Cut(e.Error, record.MaxStoryError)
		tries[e.Step] = try
	}
	return tries
}

// isOfProgramsStep reports whether an event is about a step that may have an effect. The steps of the library have
// none, and a cancel is raised in place of a step.
func (e *Event) isOfProgramsStep() bool {
	return e.Step != "" && !strings.HasPrefix(e.Step, "(") && codec.RunReasonOf(e.Error) != record.RunCancelled
}

// addRepeatsOf notes in v which of its steps other has run too, and reports whether there are any.
func (v *version) addRepeatsOf(other *version) (hasAdded bool) {
	shared := sharedEvents(v.events, other.events)
	own := v.triesBehind(shared)
	byTime := func(a, b Event) int { return cmp.Compare(a.At, b.At) }

	for _, e := range slices.SortedFunc(maps.Values(other.triesBehind(shared)), byTime) {
		if _, hasRun := own[e.Step]; !hasRun {
			continue
		}

		hasAdded = true
		v.Message.Repeated = record.WithName(v.Message.Repeated, nameOf(e.Step), record.MaxRepeated)
		if len(v.Elsewhere) < record.MaxRepeated {
			v.Elsewhere = append(v.Elsewhere, e)
		}
	}
	return hasAdded
}
