package flowapi

import (
	"slices"
	"testing"
)

func TestOrderedHeader(t *testing.T) {
	for header, want := range map[string]string{"": "", "1": "1", "2, 0": "0,2"} {
		work := Work{Workflows: make([]Workflow, 3)}
		if err := work.MarkOrdered(header); err != nil || work.OrderedPositions() != want {
			t.Errorf("the header %q marks %q (%v), want %q", header, work.OrderedPositions(), err, want)
		}
	}

	for _, header := range []string{"3", "-1", "board", "0,"} {
		if err := (Work{Workflows: make([]Workflow, 3)}).MarkOrdered(header); err == nil {
			t.Errorf("the header %q is accepted, want an error", header)
		}
	}
}

func FuzzOrderedHeader(f *testing.F) {
	f.Add("0,2")
	f.Add("1,99999999999999999999")
	f.Fuzz(func(t *testing.T, header string) {
		sent := Work{Workflows: make([]Workflow, 3)}
		received := Work{Workflows: make([]Workflow, 3)}
		_ = sent.MarkOrdered(header) // Whatever it has marked has to survive the next request.

		err := received.MarkOrdered(sent.OrderedPositions())
		if err != nil || !slices.Equal(received.Workflows, sent.Workflows) {
			t.Errorf("%q arrives as %q (%v)", sent.OrderedPositions(), received.OrderedPositions(), err)
		}
	})
}
