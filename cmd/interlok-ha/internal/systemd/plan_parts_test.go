package systemd

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

func TestUnnamed(t *testing.T) {
	machine := machineWith{
		{Name: "a.target", Pulls: names("b.target db.service job.service tick.timer")},
		{Name: "b.target", Pulls: names("web.service")},
		{Name: "db.service", Type: "notify", Start: runs("/bin/db")},
		{Name: "web.service", Type: "simple", Start: runs("/bin/web")},
		{Name: "job.service", Type: "oneshot", Start: runs("/bin/job")},
		{Name: "tick.timer", Triggers: names("tick.service")},
		{Name: "tick.service", Type: "simple", Start: runs("/bin/tick")},
	}
	for listed, want := range map[string]string{
		"a.target":            "db.service tick.timer web.service",
		"a.target db.service": "tick.timer web.service",
		"a.target db.service tick.timer web.service": "",
		"db.service": "",
	} {
		plan, err := NewPlan(t.Context(), machine, names(listed))
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, f := range plan.Unnamed(shell.Interlok("unit setup")) {
			_, got, _ = strings.Cut(f.Remedy, ": ")
		}
		if got != want {
			t.Errorf("%s: setup advises naming %q, want %q", listed, got, want)
		}
	}
}
