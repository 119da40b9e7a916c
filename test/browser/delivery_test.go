//go:build linux

package browser

import (
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// shipping starts a cluster whose master a has charged the order o-17, and ships it for ever.
func shipping(t *testing.T) (*lab.Cluster, *lab.Instance) {
	t.Helper()
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}
	c := lab.New(t, withAPI(t, "failover.delay=200", "failover.retries=15")...)
	program := filepath.Join(t.TempDir(), "shipping")
	build := exec.Command("go", "build", "-o", program, "./testdata/shipping")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	a := c.Run(lab.Run{Name: "a", Command: []string{program}})
	a.WaitState(admin.StateMaster, soon)
	a.WaitLog("shipping o-17", 1, soon)
	return c, a
}

func TestEffectIsInDoubtOnlyOnceItsMasterIsGone(t *testing.T) {
	c, a := shipping(t)
	b := c.Run(lab.Run{Name: "b", Command: []string{"sleep", "600"}})
	b.WaitState(admin.StateSlave, soon)
	chromium := startChromium(t)
	var p *page
	for _, i := range []*lab.Instance{a, b} {
		p = chromium.openView(url(t, i), "messages")
		p.see("flying", "1 in flight")
		p.see("found", "ship")
		p.fits()
		p.picture("shipping " + i.Name)
		if strings.Contains(p.eval("at('found').innerText"), "doubt") {
			t.Errorf("%s shows the running effect as in doubt", i.Name)
		}
		if row := p.eval("at('found').innerText"); strings.Contains(row, "master") {
			t.Errorf("%s refers to the master in a row: %s", i.Name, row)
		}
	}

	p.see("found-note", "Only the master's page")

	// The master stays, but has said that nobody works on the message, as it does after the death of its program.
	p.expect(`drawFound({ ...found, messages: found.messages.map((m) => ({ ...m, todo: undefined })) }),
		at("found").innerText.includes("in doubt: ship")`, "true")

	a.Signal(syscall.SIGKILL)
	p.see("found", "awaits next delivery")
	p.see("found", "in doubt: ship")
}

func TestPageOfADeliveryListsItsEffectsAndRetriesIt(t *testing.T) {
	_, a := shipping(t)
	p := startChromium(t).open(url(t, a) + "/#id=o-17")
	p.see("message-note", "needs the token")
	p.write("token", token)
	for _, text := range []string{"charge", "completed", "ship", "in-progress"} {
		p.see("effects", text)
	}
	p.fits()
	p.picture("delivery")
	if p.eval("at('retry').hidden") != "true" {
		t.Error("a delivery in progress offers Retry")
	}
	lab.Wait(t, "Cancel works", soon, func() bool { return p.eval("at('cancel').disabled") == "false" })
	p.confirm("cancel")
	p.see("message-state", "cancelled")
	p.see("message-answer", "may have happened")
	if p.eval("at('retry').hidden") != "false" {
		t.Error("a cancelled delivery offers no Retry")
	}
	a.WaitLog("o-17 has ended", 1, soon)
	p.confirm("retry")
	p.see("message-answer", "skips its completed effects")
	p.see("message-state", "in-flight")
}
