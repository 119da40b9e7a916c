package metrics

import (
	"fmt"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestStepsOfRunsShowOnlyNamesFromTheCode(t *testing.T) {
	p, pr := New(), newProfiler(t)
	use := func(run int, names ...string) (shown []string) {
		for _, name := range names {
			e := ended(pr.Step(profiler.Producer, name, profiler.Stored()), profiler.Completed, 0)
			e.ID = fmt.Sprint(run)
			p.Observe([]profiler.Event{e})
		}
		rows, _ := p.Rows()
		for _, r := range rows {
			shown = append(shown, r.Name)
		}
		return shown
	}
	for run := range 50 {
		use(run, "send-mail", "mail ann@example.org", "card 4111", fmt.Sprint("charge_", run))
		use(0, "greet ann")
	}
	want := []string{"(child)", Other, "send-mail", "upload_s3"}
	if got := use(0, "upload_s3", "(child)"); !slices.Equal(got, want) {
		t.Errorf("the labels are %q, want %q", got, want)
	}
	for i := range rune(2 * maxRunSteps) {
		use(0, string('一'+i))
	}
	if got := len(use(0)); got != maxRunSteps+1 {
		t.Errorf("there are %d labels", got)
	}
}
