//go:build linux

package browser

import (
	"fmt"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/apitest"
)

// reportParcels reports 1,000 messages of the workflow "parcels". In every twentieth the step ship takes more than
// 20 s, and in the others about 35 ms. In three of them it fails.
func reportParcels(t *testing.T, socket string) {
	t.Helper()
	var steps []admin.Step
	for n := range 1000 {
		id := fmt.Sprint("p-", n)
		tookUs := int64(30_000 + 10*n)
		if n%20 == 0 {
			tookUs = int64(20_000_000 + 10_000*n)
		}

		phase := admin.StepCompleted
		if n%400 == 1 {
			phase = admin.StepFailed
		}
		steps = append(steps,
			admin.Step{ID: id, Kind: admin.StepWorkflow, Step: "parcels", Phase: admin.StepStarted, Once: new(false)},
			admin.Step{ID: id, Kind: admin.StepService, Step: "ship", Phase: phase, TookUs: &tookUs},
			admin.Step{ID: id, Kind: admin.StepWorkflow, Step: "parcels", Phase: phase, TookUs: new(tookUs + 1000)})

		if len(steps) == 300 {
			if _, err := apitest.Report(t.Context(), adminclient.New(socket), soon, steps...); err != nil {
				t.Fatal(err)
			}
			steps = nil
		}
	}
}

// checkTwoClicksFromTheSpike goes from the figures of the profile to the slow and the failed messages.
func (p *page) checkTwoClicksFromTheSpike(t *testing.T, master string) {
	reportParcels(t, master)
	showProfile := func() {
		p.eval("location.hash = '#/profile?workflow=parcels&since=20m'")
		p.awaitTrue("at('profile').checkVisibility() && chosenRow()?.step === 'ship' && chosenRow().runs === 1000")
	}
	p.size(1280, "light")
	showProfile()
	p.see("profile", "p-980")
	p.picture("spike")

	// The first click lists the slow messages of one minute, and the second those of all minutes.
	p.size(1280, "light")
	p.eval("takeTurn('profile'), nextProfile = Infinity") // The axis must not grow between aiming and clicking.
	const spike = "intervalsOf(chosenRow()).find((interval) => interval.slowest === 'p-980')"
	p.clickPicture("time-picture", "(({ from, to }) => percentOf((from + to) / 2) / 100)("+spike+")")
	p.see("found-scope", "The slowest was p-980.")
	p.eval("at('found-scope').querySelector('a').click()")
	p.awaitTrue("!listed.fromMs")
	p.see("found-note", "1 to 20 of 50.")
	p.expect("found.messages.slice(0, 3).map((m) => m.id).join()", "p-980,p-960,p-940")

	// The time of the step stays when the rows are read again.
	p.expect("nextSearch = Infinity, lookAtFound().then(() => at('found').rows[0].cells[6].textContent)", "30 s")
	p.picture("slow messages")
	p.fits()

	p.write("search-slower", "29.5s")
	p.awaitTrue("found?.matches === 2")
	p.write("search-slower", "soon")
	p.see("found-note", `"soon" is no duration`)

	const failed, p99, longest = 3, 7, 8 // These are columns of the profile.
	for column, want := range map[int]string{failed: "=== 3", p99: "> 9 && found.matches < 20", longest: "=== 50"} {
		showProfile()
		p.eval(fmt.Sprintf("found = null, at('profile').rows[1].cells[%d].querySelector('a').click()", column))
		p.awaitTrue("found?.matches " + want)
	}
}
