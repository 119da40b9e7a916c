package finding

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

func TestOnlyTheMasterIsNamed(t *testing.T) {
	all := []admin.Finding{{Remedies: admin.ListOf([]admin.Remedy{{On: Master}, {On: "b"}})}}
	NameMaster(all, "m")
	if got := all[0].Remedies.Items(); got[0].On != "the master m" || got[1].On != "b" {
		t.Errorf("the remedies are %v, want them on the master m and on b", got)
	}
}

func TestOnlyWhatASlaveCanDoIsAdvisedThere(t *testing.T) {
	for want, commands := range map[string][]shell.Command{
		"b": {shell.Interlok("messages retry --corrected", "o-17"), shell.Interlok("acknowledge", "o-17")},
		Master: {
			shell.Interlok("acknowledge"),
			shell.Interlok("cache rm", "o-17"),
			shell.Interlok("messages ls --order-key", "ann"),
			shell.Interlok("messages ls --state unfinished --workflow", "orders"),
			shell.Interlok("messages ls --state in-doubt"),
			shell.Interlok("messages retry --state given-up --workflow", "orders"),
			shell.Interlok("messages cancel --phase waiting --workflow", "orders"),
		},
	} {
		for _, command := range commands {
			d := Describe("", "", "It fails.").Remedy("Act.").Run(Master, command)
			all := []admin.Finding{d.Finding(shell.Target{})}
			got := ThroughSlave(all, "b")[0]
			if got.Remedies.Items()[0].On != want || !strings.Contains(got.Text, "On "+want+", run") {
				t.Errorf("the finding is %v, want its command on %s", got, want)
			}
			if all[0].Remedies.Items()[0].On != Master {
				t.Errorf("the original has changed to %v", all[0])
			}
		}
	}
}
