// Package rehearsal collects what `interlok-ha dev --rehearse` prints when it ends: how many messages of each workflow
// were rehearsed, and with which warnings.
package rehearsal

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
)

// maxRemarks limits the warnings of one workflow, and also its notes, because their texts may vary with each message.
const maxRemarks = 20

// Summary has the results of a rehearsal. Its zero value is ready for use.
type Summary struct {
	// mu guards workflows, and everything in it.
	mu        sync.Mutex
	workflows map[string]*workflow
}

// workflow has the results for one workflow.
type workflow struct {
	// messages counts the messages that have begun, and restarted those whose handlers have begun again. whole counts
	// those among the latter that have ended without an omission.
	messages, restarted, whole int
	// unfinished has the messages that have not ended, by their ids, so that a further delivery is not counted again.
	unfinished map[string]*message

	// The notes say what was left out. They concern correct handlers too.
	warnings, notes []string
	// hasMoreWarnings says that a warning was dropped because of maxRemarks.
	hasMoreWarnings bool
}

// message is what the deliveries of one message have in common.
type message struct{ isRestarted, hasOmission bool }

// Warn adds a warning of the instance itself.
func (s *Summary) Warn(workflow, text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.workflow(workflow).warn(text)
}

// workflow returns the results for a workflow, which it creates if necessary. The caller holds s.mu.
func (s *Summary) workflow(name string) *workflow {
	if s.workflows == nil {
		s.workflows = map[string]*workflow{}
	}
	if s.workflows[name] == nil {
		s.workflows[name] = &workflow{unfinished: map[string]*message{}}
	}
	return s.workflows[name]
}

func (w *workflow) warn(text string) {
	switch {
	case slices.Contains(w.warnings, text):
	case len(w.warnings) < maxRemarks:
		w.warnings = append(w.warnings, text)
	default:
		w.hasMoreWarnings = true
	}
}

// note adds a note, unless a warning says the same.
func (w *workflow) note(text string) {
	isKnown := slices.Contains(w.notes, text) || slices.Contains(w.warnings, text)
	if !isKnown && len(w.notes) < maxRemarks {
		w.notes = append(w.notes, text)
	}
}

// String returns the summary as lines for a terminal.
func (s *Summary) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.workflows) == 0 {
		return "Rehearsal: no message was rehearsed, because no new one has reached this instance.\n"
	}

	lines := []string{"Rehearsal:"}
	for _, name := range slices.Sorted(maps.Keys(s.workflows)) {
		w := s.workflows[name]
		lines = append(lines, "  "+name+": "+w.counts())
		lines = append(lines, w.remarks()...)
	}
	lines = append(lines,
		"A rehearsal cannot see what your receivers get. Check that in a test with profilertest.Rehearse.")

	var text strings.Builder
	for _, line := range lines {
		text.WriteString(escape.Text(line, "") + "\n")
	}
	return text.String()
}

// counts returns a text such as "3 messages rehearsed (1 only in part), 2 not rehearsed".
func (w *workflow) counts() string {
	text := fmt.Sprintf("%d messages rehearsed", w.restarted)
	if w.restarted == 1 {
		text = "1 message rehearsed"
	}

	if w.whole < w.restarted {
		text += fmt.Sprintf(" (%d only in part)", w.restarted-w.whole)
	}
	if w.restarted < w.messages {
		text += fmt.Sprintf(", %d not rehearsed", w.messages-w.restarted)
	}
	return text
}

// remarks returns a line for each warning and each note.
func (w *workflow) remarks() (lines []string) {
	for _, text := range w.warnings {
		lines = append(lines, "    warning: "+text)
	}
	if w.hasMoreWarnings {
		lines = append(lines, "    The log has further warnings.")
	}

	for _, text := range w.notes {
		lines = append(lines, "    note: "+text)
	}
	return lines
}
