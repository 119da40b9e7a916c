package workflows

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
)

func TestRepeatedSteps(t *testing.T) {
	for journal, want := range map[string]string{
		"completed:a#1 suspended attempt completed:a#2": "",
		"error:a#1 failed":         "",
		"interrupted in-doubt:a#1": "",
		"interrupted attempt completed:(sleep)#1 completed:a#1":            "",
		"error:a#1 completed:a#1 completed:b#1":                            "a",
		"completed:a#1 interrupted attempt completed:b#1 completed:c#1":    "b",
		"interrupted in-doubt:a#1 attempt open:a#1":                        "a",
		"interrupted in-doubt:a#1 attempt interrupted in-doubt:a#1":        "a",
		"interrupted in-doubt:b#1.2.1 completed:a#1.1.1 completed:b#1.2.1": "a b",
		"interrupted attempt completed:(sleep)#1.1.1 completed:ship#1.2.1": "ship",
	} {
		var events []runs.Event
		var open []codec.Step
		for word := range strings.FieldsSeq(journal) {
			if kind, slot, _ := strings.Cut(word, ":"); kind == "open" {
				open = append(open, codec.Step{Name: slot})
			} else {
				events = append(events, runs.Event{Type: kind, Step: slot})
			}
		}
		if got := strings.Join(repeatsInJournal(events, open), " "); got != want {
			t.Errorf("%s: got %q, want %q", journal, got, want)
		}
	}
}
