package metrics

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestStepsOfRunsKeepTheirNamesUnlessTheseContainData(t *testing.T) {
	pr := newProfiler(t)
	check := func(id, name, want string) {
		p, e := New(), ended(pr.Step(profiler.Producer, name, profiler.Stored()), profiler.Completed, 0)
		e.ID = "flow/charge/" + id
		p.Observe([]profiler.Event{e})
		if rows, _ := p.Rows(); rows[0].Name != want {
			t.Errorf("%q of the run %s has the label %q, want %q", name, id, rows[0].Name, want)
		}
	}
	for _, name := range []string{"sign_x509", "step_1", "charge-card", "send invoice", "iso20022", "(child)"} {
		for _, id := range []string{"1", "509", "charge"} {
			check(id, name, name)
		}
	}
	for _, name := range []string{
		"ship_o-17", "mail ann@example.org", "card 4111 1111", "get f47ac10b-58cc-4a72-a567-0e02b2c3d479",
	} {
		check("o-17", name, Other)
	}
}
