//go:build linux

package browser

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

func TestPageOfADeliveryListsItsEffectsAndRetriesIt(t *testing.T) {
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}
	c := lab.New(t, "failover.delay=200", "failover.retries=15", "failover.admin.listen=127.0.0.1:0")
	file, program := filepath.Join(c.Dir, "token"), filepath.Join(t.TempDir(), "delivered")
	if err := os.WriteFile(file, []byte(token), 0o600); err != nil {
		t.Fatal(err)
	}
	build := exec.Command("go", "build", "-o", program, "../../examples/delivered") // it charges, and ships for ever
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	set := []string{"failover.admin.token.file=" + file}
	a := c.Run(lab.Run{Name: "a", Set: set, Command: []string{program, "o-17"}})
	a.WaitState(admin.StateMaster, soon)

	p := startChromium(t).open(url(t, a) + "/#id=o-17")
	p.see("message-note", "need the token")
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
	if p.eval("at('retry').hidden") != "false" {
		t.Error("a cancelled delivery offers no Retry")
	}
	a.WaitLog("o-17 has ended", 1, soon)
	p.confirm("retry")
	p.see("message-answer", "skips its completed effects")
	p.see("message-state", "in-flight")
}
