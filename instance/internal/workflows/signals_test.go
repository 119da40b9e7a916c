package workflows

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
)

func TestTimelineMarksIgnoredSignals(t *testing.T) {
	events := []runs.Event{
		{Type: runs.EventSignal, Step: "plan", Key: "mistyped"},
		{Type: runs.EventSignal, Step: "plan", Key: "correct"},
		{Type: runs.EventSignal, Step: "plan", Key: "correct"},
		{Type: runs.EventCompleted, Step: "(wait)#1", Signal: "plan#2", Skipped: []string{"plan#1"}},
	}

	var got []string
	for _, row := range runTimeline(&runs.Record{}, events, false) {
		got = append(got, row.Ignored)
	}
	if want := []string{"misfit", "", "duplicate", ""}; !slices.Equal(got, want) {
		t.Errorf("the rows are ignored as %q, want %q", got, want)
	}
}
