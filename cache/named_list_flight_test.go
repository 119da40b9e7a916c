package cache

import (
	"fmt"
	"slices"
	"testing"
)

// wantChanges reads the changes, and compares them as sorted keys in flight, ended keys and Complete.
func (i *instance) wantChanges(cur *FlightCursor, want string) {
	i.t.Helper()
	c := i.named().FlightChanges(cur)
	slices.Sort(c.InFlight)
	slices.Sort(c.Ended)
	if got := fmt.Sprint(slices.Compact(c.InFlight), slices.Compact(c.Ended), c.Complete); got != want {
		i.t.Errorf("the changes are %s, want %s", got, want)
	}
}

func TestFlightChanges(t *testing.T) {
	t.Parallel()
	a, commit := hiding(t, nil)
	write := func(key string, inFlight bool) {
		if _, err := a.named().Write(t.Context(), key, nil, inFlight); err != nil {
			t.Fatal(err)
		}
	}
	var cur, slow FlightCursor
	write("a", true)
	write("b", true)
	a.wantChanges(&cur, "[a b] [] true")
	a.wantChanges(&slow, "[a b] [] true")
	write("a", true)
	write("b", false)
	write("c", true)
	write("d", false)
	a.wantChanges(&cur, "[c] [b] false")
	a.wantChanges(&cur, "[] [] false")

	// Readers see these writes only after the commit, so they are reported again then.
	a.pendingWrites(map[string]string{"a": "", "e": "1!"})
	a.wantChanges(&cur, "[a e] [] false")
	commit()
	a.wantChanges(&cur, "[e] [a] false")
	a.wantChanges(&cur, "[] [] false")
	a.wantChanges(&slow, "[c e] [a b] false")

	for range minInFlightChanges {
		write("f", true)
		write("f", false)
	}
	if len(cur.log.keys) > 0 {
		t.Errorf("%d keys are kept for readers that have stopped", len(cur.log.keys))
	}
	a.wantChanges(&cur, "[c e] [] true")
	a.wantChanges(&slow, "[c e] [] true")
}
