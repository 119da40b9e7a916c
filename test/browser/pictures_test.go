//go:build linux

package browser

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// These are the minutes of exampleProfile in which something happens.
const (
	minutes      = 180
	crashMinute  = 60  // The master a crashes, and the service is down for 40 s.
	slowerMinute = 120 // After a switchover back to a, the step ship takes twice as long.
)

// exampleProfile returns three hours of orders, which no test could wait for.
func exampleProfile() admin.Profile {
	since := time.Now().Truncate(time.Minute).Add(-minutes * time.Minute)
	at := func(minute, second int) *admin.Time {
		return &admin.Time{Time: since.Add(time.Duration(60*minute+second) * time.Second)}
	}

	p := admin.Profile{Instance: "a", Since: *at(0, 0), Until: *at(minutes, 0), IntervalMs: 60_000, Terms: []admin.Term{
		{Instance: "a", Epoch: 1, From: *at(-30, 0), To: at(crashMinute, 0), Cause: admin.CauseSilence, GapMs: 3000},
		{
			Instance: "b", Epoch: 2, From: *at(crashMinute, 3), To: at(slowerMinute, 0), Cause: "switchover",
			IdleMs: 37_000, OutagesMs: [][2]int64{{0, 37_000}},
		},
		{Instance: "a", Epoch: 3, From: *at(slowerMinute, 0)},
	}}

	p.Steps = []admin.ProfileRow{
		exampleRow("", 130_000, 80_000), exampleRow("ship", 80_000, 80_000), exampleRow("charge", 45_000, 0),
	}
	for i := range p.Steps {
		p.Steps[i].Share = float64(p.Steps[i].TotalUs) / float64(p.Steps[0].TotalUs)
	}
	return p
}

// exampleRow returns a row that usually takes usualUs, and from slowerMinute on slowerUs more.
func exampleRow(step string, usualUs, slowerUs int64) admin.ProfileRow {
	row := admin.ProfileRow{Workflow: "orders", Step: step, Kind: admin.StepProducer}
	s := &row.Series

	for i := range minutes {
		wave := math.Sin(float64(i)/19)/2 + math.Sin(float64(i*i))/8
		runs, failures, duplicates := uint64(1200+300*wave), uint64(0), uint64(0)
		p50 := usualUs + int64(math.Sin(float64(i*i))*float64(usualUs)/40)
		switch {
		case i == crashMinute:
			runs, failures, duplicates = 400, 100, 12
		case i == crashMinute+1:
			runs = 2000
		case i >= slowerMinute:
			p50 += slowerUs
		}

		s.Runs = append(s.Runs, runs)
		s.Failures = append(s.Failures, failures)
		s.Duplicates = append(s.Duplicates, duplicates)
		s.P50Us = append(s.P50Us, p50)
		s.P99Us = append(s.P99Us, int64(float64(p50)*(1.8+math.Cos(float64(i*i*i))/6)))
		s.MaxUs = append(s.MaxUs, s.P99Us[i]*5/4)
		s.SlowestIDs = append(s.SlowestIDs, fmt.Sprint("o-", 1200*i+7))

		row.Runs += runs
		row.Failures += failures
		row.Duplicates += duplicates
		row.TotalUs += int64(runs) * p50
	}

	row.PerMinute = float64(row.Runs) / minutes
	row.P50Us = &s.P50Us[0]
	row.P99Us = new(slices.Max(s.P99Us))
	row.MaxUs = new(slices.Max(s.MaxUs))
	row.SlowestID = s.SlowestIDs[slices.Index(s.MaxUs, *row.MaxUs)]
	return row
}

// useProfile makes the page draw a profile that the test has made up.
func (p *page) useProfile(made admin.Profile) {
	text, err := json.Marshal(made)
	if err != nil {
		p.c.t.Fatal(err)
	}
	p.eval(`{
		window.realAsk ||= ask;
		window.ask = async (path, options) => path.startsWith("v1/profile") ? ` + string(text) + ` :
			realAsk(path, options);
		nextProfile = 0;
		lookAtProfile();
	}`)
}

// checkPictures lets the page draw exampleProfile, and measures the pictures.
func (p *page) checkPictures() {
	p.useProfile(exampleProfile())
	p.size(1280, "light")
	p.show("profile")
	p.see("masters", "aba")
	p.picture("three hours")
	p.size(1280, "light")

	// minuteOf gives the place of an element's left edge, in minutes on the axis of the masters.
	p.eval(`window.minuteOf = (element) => {
		const axis = at("masters").getBoundingClientRect();
		return Math.round((element.getBoundingClientRect().left - axis.left) / axis.width * 180);
	}`)
	p.expect("[...at('masters').children].map(minuteOf).join()", "0,60,120")
	p.expect("[...document.querySelectorAll('#crossings .takeover')].map(minuteOf).join()", "60,120")
	p.expect("minuteOf(document.querySelector('#crossings .outage'))", "60")
	p.expect("minuteOf(at('failures-path')) + ' ' + minuteOf(at('p50-path'))", "60 0")

	// The peak of 2,000 attempts is the top of the scale, and 100 failures have a twentieth of that height.
	p.expect("at('rate-scale').innerText", "2,000\n1,000\n0")
	p.expect("at('runs-path').getBBox().height + ' ' + at('failures-path').getBBox().height", "100 5")

	// The median of ship goes from 80 ms to 160 ms.
	p.expect("at('time-scale').innerText", "1 s\n100 ms\n10 ms")
	p.expect("(box => [box.y, box.height].map(Math.round).join())(at('p50-path').getBBox())", "40,16")

	const box = "at('masters').getBoundingClientRect()"
	p.mouse("mouseMoved", fmt.Sprintf("%s.left + %[1]s.width * %v", box, (crashMinute+0.5)/minutes), box+".top + 60")
	p.see("interval", "400 attempts, 100 failed, 12 skipped. ship: P50 ")
	p.see("interval", "The master was b. The service was down for 40 s.")
	p.picture("three hours picked")
	p.eval("pickTime(Date.parse(profile.since) + 60.5 * 60000), at('pictures').focus()")
	p.key("ArrowRight")
	p.see("interval", "2,000 attempts. ")

	p.eval("at('profile').rows[2].querySelector('a').click()")
	p.see("interval", "charge: P50 4")
	p.expect("at('profile-step').selectedOptions[0].text + ', ' + at('time-scale').firstChild.textContent",
		"orders: charge, 1 s")
	p.fits()

	// In the first minute, the picture has the rate of the table.
	p.expect(`{
		const series = { runs: [3], failures: [0], duplicates: [0], p50Us: [1], p99Us: [1], maxUs: [1] };
		const row = { ...profile.steps[0], runs: 3, perMinute: 3, series };
		profile = { ...profile, until: new Date(Date.parse(profile.since) + 12000).toISOString(), steps: [row] };
		drawProfile();
		at("rate-scale").firstChild.textContent + " " + at("open-path").getBBox().height;
	}`, "3 100")
}
