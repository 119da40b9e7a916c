package ledger

import (
	"slices"
	"testing"
)

func TestSpareStoryKeepsTheLastFailure(t *testing.T) {
	failed := []Act{{Name: "ship", Outcome: Failed, Error: "closed"}}
	s := Story{Attempts: []Attempt{{Number: 1, Acts: failed}, {Number: 2, Acts: failed}, {Number: 3}, {Number: 4}}}

	for whole, want := range map[bool][]uint32{true: {1, 2, 3, 4}, false: {2, 4}} {
		encoded := SpareStory(s.encode(), whole)
		kept := parseStory(encoded)

		var got []uint32
		for _, a := range kept.Attempts {
			got = append(got, a.Number)
		}
		if !slices.Equal(got, want) || kept.Dropped == whole || !IsSpareStory(encoded) {
			t.Errorf("with whole = %t the story is %+v, want a spare one with the attempts %v", whole, kept, want)
		}
	}

	failed[0].Outcome = Permanent
	if got := SpareStory(s.encode(), true); got != nil {
		t.Errorf("a story with only permanent errors gives %q, want nil", got)
	}
}
