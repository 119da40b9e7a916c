package mirror

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestReportedMessagesAreComparedByTheirPublishes(t *testing.T) {
	// version returns a message that is in flight in the workflow "ship", whose named producers have completed.
	version := func(doneBy []string, producers ...string) []byte {
		m := Message{ID: "o-1", State: InFlight, Workflow: "ship", Attempts: 1, DoneBy: doneBy}
		for _, name := range producers {
			m.Steps = append(m.Steps, Step{Name: name, Kind: profiler.Producer, Phase: profiler.Completed, Attempt: 1})
		}
		value, err := m.MarshalBinary()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
	haveOneName := func(a, b Step) bool { return a.Name == b.Name }
	billed := []string{"bill"}

	for name, tt := range map[string]struct {
		ours, theirs, want []byte
		isLost             bool
	}{
		"they are ahead":           {version(nil), version(nil, "jms"), version(nil, "jms"), false},
		"we are ahead":             {version(nil, "jms"), version(nil), version(nil, "jms"), false},
		"each has its own":         {version(nil, "jms"), version(nil, "ftp"), version(nil, "jms"), true},
		"only we have billed":      {version(billed), version(nil, "jms"), version(billed, "jms"), false},
		"only they have billed":    {version(nil, "jms"), version(billed), version(billed, "jms"), false},
		"billed there, and a loss": {version(nil, "jms"), version(billed, "ftp"), version(billed, "jms"), true},
	} {
		verdict := messageOwner{}.Compare(cachetypes.Side{Value: tt.ours}, cachetypes.Side{Value: tt.theirs})
		if verdict == nil {
			t.Fatalf("%s: there is no verdict, want one", name)
		}

		kept := tt.ours
		for _, w := range verdict.Writes {
			kept = w.Value
		}
		got, _ := Unmarshal(kept)
		want, _ := Unmarshal(tt.want)
		isSame := slices.EqualFunc(got.Steps, want.Steps, haveOneName) && slices.Equal(got.DoneBy, want.DoneBy)
		if !isSame || verdict.IsLost != tt.isLost {
			t.Errorf("%s: the master has %+v, done by %q, and a loss is %v; want %+v, %q and %v",
				name, got.Steps, got.DoneBy, verdict.IsLost, want.Steps, want.DoneBy, tt.isLost)
		}
	}
}
