//go:build linux

package browser

import (
	"fmt"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/apitest"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// reportOrder reports an attempt of an order with the steps ship and mail. ship takes the given time, and ends in the
// given phase, as the order does. With the phase "started" both go on.
func reportOrder(t *testing.T, socket, id, phase string, ship time.Duration) {
	t.Helper()
	step := func(kind, name, phase string, took time.Duration) admin.Step {
		s := admin.Step{ID: id, Kind: kind, Step: name, Phase: phase}
		if phase != admin.StepStarted {
			s.TookUs = new(took.Microseconds())
		}
		return s
	}

	steps := []admin.Step{step(admin.StepWorkflow, "orders", admin.StepStarted, 0)}
	steps[0].Once = new(false)
	steps = append(steps, step(admin.StepService, "ship", phase, ship))
	if phase != admin.StepStarted {
		steps = append(steps,
			step(admin.StepService, "mail", admin.StepCompleted, time.Millisecond),
			step(admin.StepWorkflow, "orders", phase, ship+time.Millisecond))
	}

	if _, err := apitest.Report(t.Context(), adminclient.New(socket), soon, steps...); err != nil {
		t.Fatal(err)
	}
}

func TestFiguresAndTheirListsAgreeAfterATakeover(t *testing.T) {
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}

	c := lab.New(t, withAPI(t, "failover.delay=200", "failover.retries=15")...)
	a := c.Start("a")
	a.WaitState(admin.StateMaster, soon)
	b := c.Start("b")
	chrome := startChromium(t)
	b.WaitState(admin.StateSlave, soon)
	p := chrome.openView(url(t, b), "messages")
	p.size(1280, "light")

	// An order that is still in its step has a time, by which the page selects it.
	reportOrder(t, c.Socket("a"), "o-cut", admin.StepStarted, 0)
	p.write("search-slower", "300ms")
	p.see("found", "so far")

	a.KillHard()
	b.WaitState(admin.StateMaster, soon)
	reportOrder(t, c.Socket("b"), "o-good", admin.StepCompleted, 140*time.Second)
	reportOrder(t, c.Socket("b"), "o-slow", admin.StepCompleted, 150*time.Second)
	for range 9 {
		reportOrder(t, c.Socket("b"), "o-bad", admin.StepFailed, time.Millisecond)
	}

	p.checkFailedLink()
	p.checkChartLinks()
	if got := p.faults(url(t, b)); len(got) > 0 {
		t.Errorf("the page has the faults %q, want none", got)
	}
}

// checkFailedLink follows the failures of the workflow, and then begins a new search.
func (p *page) checkFailedLink() {
	const failed = "at('profile').rows[0]?.cells[3]"
	p.show("profile")
	p.awaitTrue(failed + ".textContent === '10 (1 interrupted)'")
	p.picture("interrupted")
	p.size(1280, "light")

	p.eval(failed + ".querySelector('a').click()")
	p.see("found", "9 times")
	p.see("found", "1 time (1 interrupted)")
	p.expect("found.matches + at('found-note').textContent", "2")
	p.picture("failures")
	p.size(1280, "light")

	p.show("cluster")
	p.click("messages-tab")
	p.see("found-scope", "with a failed attempt")
	p.write("search", "o-good")
	p.see("found", "o-good")
	p.see("found", "2 min 20 s")
	p.expect("at('found-scope').textContent", "")
}

// checkChartLinks reaches the links below the charts with the mouse, and opens a spike with the keyboard.
func (p *page) checkChartLinks() {
	p.show("profile")
	p.awaitTrue("at('pictures').checkVisibility() && chosenRow().step === 'ship'")
	p.eval("takeTurn('profile'), nextProfile = Infinity") // The axis must not grow between aiming and pointing.

	const spike = "intervalsOf(chosenRow()).find((interval) => interval.slowest === 'o-slow')"
	const box, below = "at('time-picture').getBoundingClientRect()", "at('interval').getBoundingClientRect()"
	p.eval("at('interval').scrollIntoView({ block: 'end' })")
	x := fmt.Sprintf("%s.left + %[1]s.width * (({ from, to }) => percentOf((from + to) / 2) / 100)(%s)", box, spike)
	p.mouse("mouseMoved", x, box+".bottom - 20")
	p.see("interval", "Max 2 min 30 s")
	p.mouse("mouseMoved", x, below+".top + 5")
	p.expect("at('interval').textContent.includes('o-slow')", "true")

	p.eval("at('pictures').focus()")
	p.enter()
	p.see("found", "o-slow")
	p.expect("at('step-took').textContent + ', ' + document.activeElement.id", "ship took, search-title")

	p.write("search-slower", "2 min 30 s")
	p.awaitTrue("found?.matches === 1 && !listed.fromMs")
}
