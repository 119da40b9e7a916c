//go:build linux

package browser

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// TestConsole starts, watches and steers the runs of a Python program, on a slave wherever that is possible.
func TestConsole(t *testing.T) {
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}
	c := lab.New(t, withAPI(t, "failover.delay=200", "failover.retries=15",
		"failover.key=AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=")...)
	chrome := startChromium(t)
	here, _ := os.Getwd()
	python := []string{
		"env", "PYTHONPATH=" + filepath.Join(here, "../../clients/python/src"),
		"python3", "-B", filepath.Join(here, "testdata/shop.py"),
	}
	a := c.Start("a", python...)
	a.WaitState(admin.StateMaster, soon)
	b := c.Start("b", python...)
	c.Settled(soon, a, b)
	run := func(instance, line string) lab.Answer {
		return c.CLI(strings.Fields("messages " + line + " --instance " + instance)...)
	}
	expect := func(instance, line string, code int, want string) {
		t.Helper()
		got := run(instance, line)
		if got.Code != code || !regexp.MustCompile(want).MatchString(got.Stdout+got.Stderr) {
			t.Fatalf("%s: %+v, want %d and %q", line, got, code, want)
		}
	}
	await := func(line, want string) {
		t.Helper()
		lab.Wait(t, line+" shows "+want, soon, func() bool {
			return regexp.MustCompile(want).MatchString(run("b", line).Stdout)
		})
	}

	expect("b", `start orders o-1 ["kettle","mug"]`, 0, "o-1 is started")
	for _, id := range []string{"o-2", "o-3", "o-4"} {
		expect("b", "start orders "+id+" []", 0, "is started")
	}
	expect("b", "start stock now", 0, "is started")
	expect("b", "start ty\u202epo 1", 0, "is started, but no program")
	expect("b", "start orders o-5 kettle", 2, "is not JSON")
	await("ls --phase waiting", `(o-\d .* waiting\n){4}`)
	await("show o-1", `It waits for: approved\.`)
	await("show o-4", `It waits for: approved\.`)
	expect("b", "send o-4 approve", 0, "but it waits for: approved")
	await("show o-4", `(?s)wait for approved.* a +approve +- +signal`)
	expect("b", `start orders o-1 ["kettle","mug"]`, 0, "exists already")
	expect("b", "send o-1 approved", 0, "approved is sent to o-1\n")
	expect("b", `send o-2 approved "express"`, 0, "is sent")
	expect("b", `send o-3 approved "express" --workflow orders`, 0, "is sent")
	await("workflows", `QUEUED +SLEEPING +RETRYING +WAITING +GIVEN-UP +DONE +NEXT DUE\ninvoices[ -]+4 +-\n`+
		`orders +- +1 +- +1 +2 .*\nreports[ -]+20\d\d-.*\nstock +- +- +1 .*\nty\\u202epo +1 `)
	expect("a", "workflows", 0, "no program defines the workflow ty")

	p := chrome.openView(url(t, b), "messages")
	p.see("workflows", "30 2 1 1 *, UTC")
	p.see("workflows", `ty\u202epo`)
	p.see("found", `ty\u202epo`)
	if strings.Contains(p.eval("document.body.textContent"), "\u202e") {
		t.Error("a name changes the direction of writing")
	}
	p.fits()
	p.picture("workflows")
	p.eval("document.querySelector('#workflows [data-head=Sleeping] a').click()")
	lab.Wait(t, "one run is listed", soon, func() bool { return p.eval("at('found').rows.length") == "1" })
	p.eval("document.querySelector('#found a').click()")
	p.see("message-facts", "sleeping")
	const labels = "[...at('trace-rows').children].map((li) => li.firstChild.textContent).join('|')"
	const want = "|orders|charge|branch 1|reserve|pack|branch 2|reserve|pack 2 tries|(invoices)|"
	if got := p.eval(labels); !strings.HasPrefix(got, want) || !strings.Contains(got, "for approved") {
		t.Errorf("the chart has the rows %s", got)
	}
	p.fits()
	p.picture("run")
	const afterADay = "timeAxis([{from: 0, to: 100, works: true}, {from: 100, to: 864e5}]).place(100)"
	if got := p.number(afterADay); got < 50 {
		t.Errorf("a long sleep leaves %v %% of the axis to the step before it", got)
	}
	p.eval("document.querySelector('#trace a').click()")
	p.see("message-facts", "Parentorders/o-1")
	if got := p.faults(url(t, b)); len(got) > 0 {
		t.Errorf("the page: %q", got)
	}

	check := exec.Command(python[0], append(python[1:], "check")...)
	check.Env = append(os.Environ(), "INTERLOK_HA_SOCKET="+c.Socket("b"))
	if out, err := check.CombinedOutput(); err != nil {
		t.Errorf("the program on the slave: %v\n%s", err, out)
	}

	expect("a", "cancel --workflow orders", 2, "neither an id")
	expect("a", "cancel --state running --search=", 2, "is empty")
	expect("a", "cancel o-4 --state running", 2, "exclude each other")
	expect("b", "retry --state given-up --search carrier", 1, "run it on the master a")
	expect("a", "retry --state given-up --search carrier", 0, `(?s)(o-[23] goes on.*){2}`)
	expect("a", "retry --state done -o json", 0, `^\[\]`)
	expect("a", "retry --phase retrying", 2, "go on by themselves")
	expect("a", "cancel --phase retrying", 0, "^now is cancelled\n$")
	expect("a", "cancel o-1 none o-4", 1, `(?s)o-1 is cancelled.*o-4 is cancelled.*"none".*2 of 3`)
}
