package main

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/listen"
)

func TestAPipeGetsTheWordsOfATerminal(t *testing.T) {
	s := admin.Status{
		Instance: admin.Instance{Name: "a", Role: "slave", State: "slave", Barred: "full", Position: 1},
		Service:  &admin.Service{Successor: "b", Addresses: admin.ListOf([]string{"192.0.2.9"})},
		Master:   &admin.Master{Name: "b", Epoch: 2},
		Peers:    []admin.Peer{{Name: "b", ID: "2", Role: "slave", State: "claiming"}},
		Settings: admin.Settings{Design: "3.0.6"},
		Packets:  &admin.Packets{Dropped: map[string]uint64{"cluster": 3}},
	}
	s.Instance.MaintenanceUntil = &admin.Time{}
	printed := func(columns int) string {
		out := &screen.Page{Columns: columns}
		printStatus(out, s)
		printInstances(out, s)
		return strings.Join(strings.Fields(out.String()), " ")
	}

	pipe, terminal := printed(0), printed(screen.UsualColumns)
	if pipe != terminal {
		t.Errorf("a pipe gets %q, want %q as on a terminal", pipe, terminal)
	}

	for _, want := range []string{
		"address 192.0.2.9",
		"master by election",
		"no machine takes over",
		"3 ignored (from another cluster)",
		"master b epoch 2, taking over",
		"b taking over",
		"slave (full) -",
	} {
		if !strings.Contains(pipe, want) {
			t.Errorf("the status is %q, want %q in it", pipe, want)
		}
	}
}

func TestEachShownCauseOfADropIsExplained(t *testing.T) {
	for _, cause := range listen.Causes() {
		if cause != listen.Own && cause != listen.Duplicate && dropReasons[cause.String()] == "" {
			t.Errorf("dropReasons lacks %q", cause)
		}
	}
}
