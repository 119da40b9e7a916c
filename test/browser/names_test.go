//go:build linux

package browser

import (
	"fmt"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/apitest"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// A name makes room only after a minute, so TestIdleNamesMakeRoom checks that with a simulated clock.
func TestNamesBeyondTheLimitShareARowThatLeadsToTheirMessages(t *testing.T) {
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}
	c := lab.New(t, withAPI(t, "failover.delay=200", "failover.retries=15")...)
	a := c.Run(lab.Run{Name: "a"})
	a.WaitState(admin.StateMaster, soon)

	var steps []admin.Step
	for n := range 450 {
		id := fmt.Sprint("o-", n)
		end := func(kind, step string) admin.Step {
			return admin.Step{ID: id, Kind: kind, Step: step, Phase: admin.StepCompleted, TookUs: new(int64(30_000))}
		}
		steps = append(steps,
			admin.Step{ID: id, Kind: admin.StepWorkflow, Step: "orders", Phase: admin.StepStarted, Once: new(false)},
			end(admin.StepService, "ship "+id),
			end(admin.StepWorkflow, "orders"))

		if len(steps) == 150 {
			if _, err := apitest.Report(t.Context(), adminclient.New(c.Socket("a")), soon, steps...); err != nil {
				t.Fatal(err)
			}
			steps = nil
		}
	}

	p := startChromium(t).openView(url(t, a), "profile")
	p.size(1280, "light")
	p.see("profile", "(other)")
	p.expect("[...at('profile').rows[1].cells].slice(0, 2).map((td) => td.textContent).join()", "(other),50")
	p.see("profile-more", "303 more rows")

	// No message has a step with that name, so the link selects by the time of the attempts.
	const longest = 8 // This is a column of the profile.
	p.eval(fmt.Sprintf("at('profile').rows[1].cells[%d].querySelector('a').click()", longest))
	p.awaitTrue("found?.matches === 450 && !listed.step")
}
