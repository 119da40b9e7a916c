package messages

import (
	"bytes"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/instance/internal/runs"
	"github.com/interlok-ha/interlok-ha/internal/flowapi"
	"github.com/interlok-ha/interlok-ha/mirror"
)

// maxRepeated limits how many repeated steps of a run are named.
const maxRepeated = 32

// repeated returns the names of the steps that may have had their effect twice. The hooks store them with the message.
// For a run they follow from its journal.
func (a *API) repeated(m *mirror.Message) []string {
	if !m.Flow() || !mayRepeat(m) {
		return m.Repeated
	}
	name, _, ok := runs.HeaderOf(m)
	if !ok {
		return nil
	}
	rec, events, _ := a.cfg.Runs.Read(name) // without a journal nothing is known
	if rec == nil {
		return nil
	}
	return repeatedSteps(events, rec.Message.Open())
}

// mayRepeat is a quick test that is true for each message with repeated steps.
func mayRepeat(m *mirror.Message) bool {
	if !m.Flow() {
		return len(m.Repeated) > 0
	}
	has := func(word string) bool { return bytes.Contains(m.Payload, []byte(word)) }
	return m.Attempts > 1 || has(`"pages":`) || has(`"`+runs.EventError+`"`)
}

// repeatedSteps returns the steps of a run that began again after an error, or after an attempt had ended without their
// outcome. The start of a step is stored late, so the first step after an interruption counts too.
func repeatedSteps(events []runs.Event, open []mirror.Step) (names []string) {
	tried, interrupted := map[string]bool{}, false
	ran := func(slot string) {
		name := slot[:max(0, strings.LastIndexByte(slot, '#'))]
		if strings.HasPrefix(name, "(") { // a step of the library, such as a sleep, has no effect
			interrupted = interrupted && flowapi.PathOf(slot) != ""
			return
		}
		if (tried[slot] || interrupted) && len(names) < maxRepeated && !slices.Contains(names, name) {
			names = append(names, name)
		}
		tried[slot], interrupted = true, false
	}
	for _, e := range events {
		switch {
		case e.Type == runs.EventInterrupted:
			interrupted = true
		case e.Type == runs.EventInDoubt && !tried[e.Step]:
			tried[e.Step] = true
		case e.Step == "", e.Error == flowapi.CancelledText: // a cancel is raised in place of the step
		case e.Type == runs.EventCompleted, e.Type == runs.EventError, e.Type == runs.EventInDoubt:
			ran(e.Step)
		}
	}
	for _, s := range open {
		ran(s.Name)
	}
	return names
}
