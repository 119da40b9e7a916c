package cacheentry

import (
	"fmt"
	"testing"

	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestRepeatedStepsAreInDoubt(t *testing.T) {
	const ofJar = "orders@files/o-1~5be0a7c1.k3x90f2a"
	for _, tt := range []struct{ id, step, want string }{
		{ofJar, "file", "[file] [] check"},
		{ofJar, "queue*", "[queue*] [queue*] check"},
		{ofJar + "/split:1", "insert?", "[] [insert?] check"},
		{"o-1", "orders.*", "[orders.*] [] finish"},
	} {
		m := mirror.Message{ID: tt.id, State: mirror.InFlight, Attempts: 1}
		m.Steps = []mirror.Step{{Name: tt.step, Kind: profiler.Producer, Phase: profiler.Completed}}
		value, _ := m.MarshalBinary()
		e := DescribeEntry(tt.id, value, true)
		e.Advise(false)
		if got := fmt.Sprintf("%v %v %s", e.Published, e.Doubt, e.Todo); got != tt.want {
			t.Errorf("%s of %s: published, doubt and advice are %s, want %s", tt.step, tt.id, got, tt.want)
		}
	}
}

func TestAdviceAfterAPublishedParcelIsToCheck(t *testing.T) {
	m := mirror.Message{ID: "o-1", State: mirror.InFlight, Attempts: 1, Parcels: []string{"p-1"}}
	m.Steps = []mirror.Step{{Name: "ship", Kind: profiler.Producer, Phase: profiler.Completed}}
	value, _ := m.MarshalBinary()
	e := DescribeEntry(m.ID, value, true)
	e.Advise(false)
	got := fmt.Sprintf("%v %v %v %s", e.Published, e.Doubt, e.Parcels, e.Todo)
	if want := "[ship] [] [p-1] check"; got != want {
		t.Errorf("published, doubt, parcels and advice are %s, want %s", got, want)
	}
}
