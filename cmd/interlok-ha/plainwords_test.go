package main

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/listen"
)

func TestOnlyATerminalGetsPlainWords(t *testing.T) {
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
		out.Line("terms:")
		printTerms(out, nil)
		return strings.Join(strings.Fields(out.String()), " ")
	}

	pipe, terminal := printed(0), printed(screen.UsualColumns)
	if strings.Contains(pipe, "192.0.2.9") || !strings.Contains(terminal, "address 192.0.2.9") {
		t.Errorf("got %q and %q, want the floating address only on the terminal", pipe, terminal)
	}

	for inPipe, onTerminal := range map[string]string{
		"design 3.0.6":        "master by election",
		"nobody claims":       "no machine takes over",
		"3 dropped (cluster)": "3 ignored (from another cluster)",
		"master b epoch 2":    "master none yet: b is taking over",
		"b slave (claiming)":  "b taking over",
		"slave (full) 1":      "slave (full) -",
		"terms: MASTER":       "terms: none",
	} {
		if !strings.Contains(pipe, inPipe) || !strings.Contains(terminal, onTerminal) {
			t.Errorf("got %q and %q, want %q and %q", pipe, terminal, inPipe, onTerminal)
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
