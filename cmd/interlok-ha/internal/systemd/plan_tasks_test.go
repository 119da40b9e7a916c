package systemd

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestTasks(t *testing.T) {
	job := func(name, pulls, pulledBy string) Unit {
		return Unit{Name: name, Type: "oneshot", Pulls: names(pulls), PulledBy: names(pulledBy)}
	}
	units := machineWith{
		{Name: "backup.timer", Triggers: names("backup.service")},
		job("backup.service", "lock.service dump.service shared.service mail.service", "backup.timer"),
		job("dump.service", "lock.service", "backup.service"),
		job("lock.service", "", "backup.service dump.service"),
		job("shared.service", "", "backup.service other.service"),
		job("mail.service", "", ""), // as OnSuccess= names it
		job("app.service", "schema.service", ""),
		job("schema.service", "dump.service", ""), // unloaded, like dump.path, so dump.service names neither
		{Name: "dump.path", Triggers: names("dump.service")},
	}
	for _, tt := range []struct {
		listed, skipped, repeated string
		warnings                  int
	}{
		{"backup.timer", "dump.service lock.service backup.service", "start shared.service too", 1},
		{"backup.timer backup.service", "", "backup.service has a timer", 1},
		{"backup.timer app.service", "backup.service", "start dump.service too", 3},
		{"backup.timer dump.path", "backup.service", "start dump.service too", 3},
	} {
		p, err := NewPlan(t.Context(), units, names(tt.listed))
		if err != nil {
			t.Fatal(err)
		}
		var skipped []string
		for _, task := range p.tasks {
			skipped = append(skipped, Names(task.units())...)
		}
		if !slices.Equal(skipped, names(tt.skipped)) {
			t.Errorf("%s: %v are skipped, want %s", tt.listed, skipped, tt.skipped)
		}
		said := fmt.Sprint(p.Findings)
		if !strings.Contains(said, tt.repeated) || strings.Count(said, "can repeat it") != tt.warnings {
			t.Errorf("%s: want %d warnings of a repeat, with %q: %s", tt.listed, tt.warnings, tt.repeated, said)
		}
	}
}
