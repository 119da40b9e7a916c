package finding

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

func TestTheTextIsTheSummaryAndTheFirstRemedy(t *testing.T) {
	d := Describe("disk", "b", "The disk of %s is full.", "b\n").Explain("It cannot vote.")
	d.If(false).Remedy("Nobody sees this.")
	d.Remedy("Empty the cache.").Risk("That loses its files.").Run("b", shell.Interlok("cache clear"))
	d.Remedy("Or add a disk.")

	const want = "The disk of b\\u000a is full. " +
		"Empty the cache. That loses its files. On b, run `interlok-ha cache clear --cluster dns`."
	if got := d.Finding(shell.Target{Cluster: "dns"}).Text; got != want {
		t.Errorf("the text is %q, want %q", got, want)
	}
}

func commandFor(id string) string {
	d := Describe("", "", "It fails.").Remedy("Look.").RunFor("messages show", id, "")
	return d.Finding(shell.Target{}).Remedies.Items()[0].Command
}

func TestAnIDIsNeverTakenForSomethingElse(t *testing.T) {
	if got := commandFor("--all"); !strings.HasSuffix(got, " -- --all") {
		t.Errorf("the command for an id like a flag is %s, want -- before the id", got)
	}
	if got := commandFor("o-1\x007"); got != "" {
		t.Errorf("the command for an id with a zero byte is %s, want none", got)
	}
	if got := Describe("", "", "It fails.").LinkMessage("\xff", "orders").Finding(shell.Target{}).Links; got != "" {
		t.Errorf("an id that is not UTF-8 has the links %s, want none", got)
	}
}
