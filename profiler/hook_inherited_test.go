package profiler

import "testing"

func TestUnfinishedIsUnsureWhereTheAdviceIsToCheck(t *testing.T) {
	for todo, want := range map[string]bool{"check": true, "repeat": false, "finish": false} {
		if m, err := (inFlightEntry{Key: "m", Todo: todo}).message(); err != nil || m.Unsure != want {
			t.Errorf("%s: got %+v, %v", todo, m, err)
		}
	}
}
