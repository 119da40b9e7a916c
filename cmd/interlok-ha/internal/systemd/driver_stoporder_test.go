package systemd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/godbus/dbus/v5"

	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// parseStates parses words of the form UNIT:ActiveState/SubState/job.
func parseStates(text string) map[string]state {
	states := map[string]state{}
	for _, word := range names(text) {
		unit, rest, _ := strings.Cut(word, ":")
		f := strings.Split(rest, "/")
		states[unit] = state{f[0], f[1], f[2]}
	}
	return states
}

func TestStopSequence(t *testing.T) {
	members := []Member{
		{Unit: &Unit{Name: "link.service"}},
		{Unit: &Unit{Name: "lun.service", Type: "oneshot", RemainAfterExit: true, HasStop: true}},
		{Unit: &Unit{Name: "log.service"}},
		{Unit: &Unit{Name: "disk.mount", After: names("lun.service")}},
		{Unit: &Unit{Name: "job.timer"}},
		{Unit: &Unit{Name: "web.service", Type: "forking", RemainAfterExit: true, HasStop: true}},
	}
	members[1].After = names("link.service")
	const (
		up = "link.service:active/running/ lun.service:active/exited/ log.service:active/running/ " +
			"disk.mount:active/mounted/ job.timer:active/waiting/ web.service:active/running/"
		whole = "job web | disk | log | lun | link"
	)
	short := strings.NewReplacer(".service", "", ".mount", "", ".timer", "")
	for _, tt := range []struct {
		scope                       units.Scope
		states, stuck, want, reason string
	}{
		{units.All, up, "", whole, "<nil>"},
		{units.Leftovers, up, "", whole, "<nil>"},
		{units.Processes, up, "", "job web log link", "<nil>"},
		{units.All, up, "web.service", whole, "web.service does not stop"},
		{units.All, up, "disk.mount", "job web | disk | log", "cannot be unmounted"},
		{units.All, "log.service:inactive/dead/start", "", "log", "<nil>"},
		{units.Leftovers, "log.service:inactive/dead/start", "", "", "<nil>"},
		{units.All, "log.service:failed/failed/", "", "", "<nil>"},
	} {
		var batches []string
		var failure error
		states, sequence := parseStates(tt.states), stopSequence{scope: tt.scope, rest: stopOrder(members)}
		for batch := sequence.next(states); batch != nil; batch = sequence.next(states) {
			batches = append(batches, strings.Join(Names(batch), " "))
			for _, m := range batch {
				if m.Name != tt.stuck {
					delete(states, m.Name)
				}
			}
			if err := checkStopped(batch, states); err != nil {
				failure = err
			}
		}
		got := short.Replace(strings.Join(batches, " | "))
		if got != tt.want || !strings.Contains(fmt.Sprint(failure), tt.reason) {
			t.Errorf("%+v: the batches are %q, and the error is %v", tt, got, failure)
		}
		if want := tt.stuck == "disk.mount" || tt.scope == units.Processes; mayBeMounted(members, states) != want {
			t.Errorf("%+v: mayBeMounted is %v", tt, !want)
		}
	}
	if !mayBeMounted(members, nil) {
		t.Error("a mount in an unknown state counts as unmounted")
	}
}

func TestFailedStop(t *testing.T) {
	const killed, startedAt = 2, 10
	for _, tt := range []struct {
		kind         string
		activeAt     uint64
		code, status int32
		want         bool
	}{
		{"oneshot", startedAt + 1, killed, 9, true},
		{"oneshot", startedAt - 1, exitedNormally, 1, false},
		{"simple", startedAt, exitedNormally, 0, true},
		{"simple", startedAt, exitedNormally, 1, false},
		{"simple", startedAt, killed, 0, false},
		{"forking", startedAt, exitedNormally, 0, false},
	} {
		m := Member{Unit: &Unit{Name: "a.service", Type: tt.kind, RemainAfterExit: true, HasStop: true}}
		p := properties{
			"InactiveExitTimestampMonotonic": dbus.MakeVariant(uint64(startedAt)),
			"ActiveEnterTimestampMonotonic":  dbus.MakeVariant(tt.activeAt),
			"ExecMainCode":                   dbus.MakeVariant(tt.code),
			"ExecMainStatus":                 dbus.MakeVariant(tt.status),
		}
		if got := m.undoesByStop() && failedInStop(m, p); got != tt.want {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}
