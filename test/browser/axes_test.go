//go:build linux

package browser

import (
	"fmt"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// steadyProfile returns n intervals in which the step ship runs 60 times a minute, and takes 35 ms. The last interval
// has lasted only three seconds.
func steadyProfile(n int, interval time.Duration) admin.Profile {
	since := time.Now().Truncate(interval).Add(-time.Duration(n-1) * interval)
	until := since.Add(time.Duration(n-1)*interval + 3*time.Second)
	p := admin.Profile{
		Instance:   "a",
		Since:      admin.Time{Time: since},
		Until:      admin.Time{Time: until},
		IntervalMs: interval.Milliseconds(),
		Terms:      []admin.Term{{Instance: "a", Epoch: 1, From: admin.Time{Time: since}}},
	}

	for _, step := range []string{"", "ship"} {
		p.Steps = append(p.Steps, admin.ProfileRow{
			Workflow: "orders", Step: step, Kind: admin.StepProducer, Runs: 1000, TotalUs: 35_000_000, Share: 1,
			P50Us: new(int64(35_000)), P99Us: new(int64(40_000)), MaxUs: new(int64(45_000)),
			Series: admin.ProfileSeries{
				Runs:       append(slices.Repeat([]uint64{uint64(interval.Seconds())}, n-1), 3),
				Failures:   make([]uint64, n),
				Duplicates: make([]uint64, n),
				P50Us:      slices.Repeat([]int64{35_000}, n),
				P99Us:      slices.Repeat([]int64{40_000}, n),
				MaxUs:      slices.Repeat([]int64{45_000}, n),
				SlowestIDs: make([]string, n),
			},
		})
	}
	return p
}

// checkAxes draws 20 minutes, whose first four were an outage. A step doubles in them, and has one spike of 30 s.
func (p *page) checkAxes() {
	made := steadyProfile(21, time.Minute)
	made.Terms[0].IdleMs = 240_000
	made.Terms[0].OutagesMs = [][2]int64{{0, 240_000}}
	clear(made.Steps[0].Series.Runs[:4])

	ship := &made.Steps[1].Series
	for i := 12; i < 21; i++ {
		ship.P50Us[i], ship.P99Us[i], ship.MaxUs[i] = 70_000, 80_000, 90_000
	}
	ship.P99Us[8], ship.MaxUs[8] = 30_000_000, 30_000_000
	for _, times := range [][]int64{ship.P50Us, ship.P99Us, ship.MaxUs} {
		clear(times[:4])
	}

	// Runs that have waited for minutes put their workflow first, although its step takes no time.
	approvals := steadyProfile(21, time.Minute).Steps
	waits := approvals[1]
	waits.Step, waits.Kind, waits.TotalUs = "(sleeps and waits)", "waiting", 9_000_000_000
	waits.SlowestID = "flow/approvals/a-1"
	approvals[0].TotalUs = waits.TotalUs
	approvals[1].Step, approvals[1].TotalUs, approvals[1].Share = "ask*", 40, 0
	approvals = append(approvals, waits)
	for i := range approvals {
		approvals[i].Workflow = "approvals"
		approvals[i].Series.Runs = make([]uint64, 21)
	}
	made.Steps = slices.Concat(approvals[:2], made.Steps)
	made.Remainders = approvals[2:]

	p.size(1280, "light")
	p.eval("location.hash = '#/profile?since=20m'")
	p.awaitTrue("!profiled.step")
	p.useProfile(made)
	p.expect("at('profile-step').selectedOptions[0].text", "orders: ship")
	p.expect("Math.round(at('runs-path').getBBox().x)", "20")
	p.expect("(({ left, width }) => left + Math.round(parseFloat(width)))(at('crossings').firstChild.style)", "0%20")

	// The minute that has only begun has the rate of the others.
	p.expect("at('open-path').getBBox().height + ' ' + at('runs-path').getBBox().height", "100 100")

	p.expect("at('time-scale').innerText", "60 s\n10 s\n1 s\n100 ms\n10 ms")
	p.expect("Math.round(at('p50-path').getBBox().height)", "8")

	p.expect("[...at('profile-table').tHead.rows[0].cells].slice(1, 5).map((th) => th.textContent).join()",
		"Attempts,Per min,Failed,Skipped")
	p.expect("[...at('profile').rows[2].cells].slice(0, 2).map((td) => td.textContent).join()", "(sleeps and waits),")
	p.expect("at('profile').rows[2].cells[7].querySelectorAll('a').length", "0")
	p.expect("new URLSearchParams(at('profile').rows[2].cells[8].firstChild.hash.slice(1)).get('id')", waits.SlowestID)
	p.see("profile-marks", "* marks a publish of Interlok")
	p.picture("twenty minutes")
}

// checkLongProfiles draws a day and a week. Each has a spike, and a time that no instance has seen.
func (p *page) checkLongProfiles() {
	for _, hours := range []int{24, 168} {
		made := steadyProfile(hours+1, time.Hour)
		spike := hours / 4
		made.Steps[1].Series.MaxUs[spike] = 30_000_000
		made.Steps[1].Series.SlowestIDs[spike] = hostile
		made.Steps[0].Series.Failures[spike] = 5
		made.Steps[0].Series.Interrupted = make([]uint64, hours+1)
		made.Steps[0].Series.Interrupted[spike] = 2

		unseen := [2]int64{int64(hours/2) * made.IntervalMs, int64(hours/2+2) * made.IntervalMs}
		made.Terms[0].To = &admin.Time{Time: made.Since.Add(time.Duration(unseen[0]) * time.Millisecond)}
		made.Terms[0].UnseenMs = unseen
		next := admin.Term{Instance: "b", Epoch: 2, From: admin.Time{Time: made.Terms[0].To.Add(2 * time.Hour)}}
		made.Terms = append(made.Terms, next)

		p.size(1280, "light")
		p.eval(fmt.Sprintf("location.hash = '#/profile?since=%dh'", hours))
		p.awaitTrue("document.body.dataset.view === 'profile'")
		p.useProfile(made)
		p.see("profile-note", "each hour")
		p.expect("at('rate-scale').firstChild.textContent + ' ' + at('open-path').getBBox().height", "60 100")
		p.expect("at('profile-hours').children.length >= 3 && at('profile-unknown').checkVisibility()", "true")
		p.picture(fmt.Sprint(hours, " hours"))
		p.fits()

		// The records of the spike are gone, and the list still names its slowest message.
		p.size(1280, "light")
		p.clickPicture("time-picture", fmt.Sprint((float64(spike)+0.5)/float64(hours)))
		p.see("found-scope", "The slowest was "+hostile)
		from := made.Since.Add(time.Duration(spike) * time.Hour)
		p.expect("[listed.workflow, listed.step, listed.slowerThan, listed.fromMs, listed.toMs].join()",
			fmt.Sprintf("orders,ship,1.02s,%d,%d", from.UnixMilli(), from.Add(time.Hour).UnixMilli()))
		p.expect("document.images.length", "0")

		// The failures of that hour lead to the list of the same hour.
		p.eval("history.back()")
		p.see("interval", "5 failed (2 interrupted)")
		p.eval("at('interval').querySelector('a').click()")
		p.see("found-scope", "with a failed attempt")
		p.expect("[listed.fromMs, listed.toMs].join()",
			fmt.Sprintf("%d,%d", from.UnixMilli(), from.Add(time.Hour).UnixMilli()))
	}
}

// clickPicture clicks into a picture of the profile. The expression share says where on its axis, from 0 to 1.
func (p *page) clickPicture(id, share string) {
	p.eval("at(" + quote(id) + ").scrollIntoView({ block: 'center' })")
	box := "at(" + quote(id) + ").getBoundingClientRect()"
	x := fmt.Sprint(p.number(fmt.Sprintf("%s.left + %[1]s.width * (%s)", box, share)))
	y := fmt.Sprint(p.number(box + ".top + 20"))
	for _, kind := range []string{"mouseMoved", "mousePressed", "mouseReleased"} {
		p.mouse(kind, x, y)
	}
}
