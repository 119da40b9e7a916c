package finding

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// advising returns one finding of the cluster dns, whose only remedy has this command.
func advising(command shell.Command) []admin.Finding {
	d := Describe("", "", "It fails.").Remedy("Look.").Run("a", command)
	return []admin.Finding{d.Finding(shell.Target{Cluster: "dns"})}
}

func TestAimReplacesOnlyTheFlagsThatChooseAnInstance(t *testing.T) {
	for want, all := range map[string][]admin.Finding{
		"interlok-ha events --socket /s --follow": advising(shell.Interlok("events --follow")),
		"interlok-ha doctor --cluster dns":        advising(shell.Interlok("doctor")),
	} {
		Aim(all, func(string) string { return " --socket /s" })
		if got := all[0].Remedies.Items()[0].Command; got != want {
			t.Errorf("the command is %q, want %q", got, want)
		}
	}
}

func TestInClusterNamesTheClusterInTheTextToo(t *testing.T) {
	all := advising(shell.Interlok("history"))
	InCluster(all, "shop")
	if got, want := all[0].Text, "`interlok-ha history --cluster shop`."; !strings.HasSuffix(got, want) {
		t.Errorf("the text is %q, want it to end with %q", got, want)
	}
}
