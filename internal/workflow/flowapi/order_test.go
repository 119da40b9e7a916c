package flowapi

import (
	"slices"
	"testing"
)

func TestOrderedHeader(t *testing.T) {
	for header, want := range map[string][]Workflow{
		"":     {{}, {}, {}},
		"1":    {{}, {Ordered: true}, {}},
		"2, 0": {{Ordered: true}, {}, {Ordered: true}},
	} {
		work := Work{Workflows: make([]Workflow, 3)}
		if err := work.MarkOrdered(header); err != nil || !slices.Equal(work.Workflows, want) {
			t.Errorf("the header %q gives %+v (%v), want %+v", header, work.Workflows, err, want)
		}
	}

	for _, header := range []string{"3", "-1", "board", "0,", "1,99999999999999999999"} {
		if err := (Work{Workflows: make([]Workflow, 3)}).MarkOrdered(header); err == nil {
			t.Errorf("the header %q is accepted, want an error", header)
		}
	}
}
