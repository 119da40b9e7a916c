package diagnose

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestEntriesAtRisk(t *testing.T) {
	const ours, theirs = " replace the entries of a, w with those of b", " replace the entries of b with those of a, w"
	describe := func(facts string, names ...string) group {
		g := group{names: names, agreed: strings.Contains(facts, "agreed")}
		g.hasMaster = strings.Contains(facts, "master")
		if strings.Contains(facts, "longer") {
			g.log = heartbeat.LogPos{Epoch: 1, N: 20}
		}
		return g
	}
	for _, tt := range []struct{ own, other, want string }{
		{"", "agreed longer", "promote --force, even in this group, would" + ours},
		{"longer", "agreed", "promote --force in this group would" + theirs},
		{"agreed", "agreed longer", "promote --force in this group would" + theirs},
		{"agreed", "master longer", "promote --force in this group would" + theirs},
		{"master longer", "agreed", "promote --force in the other group would" + ours},
		{"longer", "agreed master", "the other group's master will" + ours},
		{"agreed master", "longer", "this group's master will" + theirs},
		{"agreed master", "agreed master", "the service runs in both"},
	} {
		if got := entriesAtRisk(describe(tt.own, "w", "a"), describe(tt.other, "b")); got != tt.want {
			t.Errorf("%q beside %q: %s, want %s", tt.own, tt.other, got, tt.want)
		}
	}
}
