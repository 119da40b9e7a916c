package electiontest

import (
	"fmt"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// TestSlowDisks has the lease of init, and every combination of healthy and slow disks.
func TestSlowDisks(t *testing.T) {
	t.Parallel()
	const cluster = "delay 200ms\nquorum 2\ncache sync\ndurable true\nnode a position=1\nnode b\n"
	syncs := []string{"0s", "1100ms", "2s", "5s"}
	for _, c := range []struct{ name, nodes, story string }{
		{"crash with a witness", "node c witness", "6s crash a\n18s expect master b"},
		{"crash", "node c", "6s crash a\n28s expect one"},
		{"death", "node c", "6s die a\n28s expect one"},
		{"switchover", "node c", "6s switchover a b\n28s expect master b"},
		{"stop", "node c witness", "6s stop a\n28s expect master b"},
		{"power cut", "node c", "6s crash all\n7s start all\n38s expect one"},
	} {
		t.Run(c.name, func(t *testing.T) {
			for i := effort.Count(19, 0); i < 64; i += effort.Count(45, 1) {
				disks := fmt.Sprintf("5s slowdisk a %s\n5s slowdisk b %s\n5s slowdisk c %s",
					syncs[i%4], syncs[i/4%4], syncs[i/16])
				sc := parse("seed %d\n%s%s\n0s start all\n5s expect master a\n%s\n%s\n39s expect promotions 2",
					i, cluster, c.nodes, disks, c.story)
				if r := mustRun(t, sc); len(r.Violations) > 0 {
					t.Fatalf("%v\n%v", r.Violations, sc)
				}
			}
		})
	}
}

func TestHungDisk(t *testing.T) {
	const start = "0s start all\n5s expect master a\n5s slowdisk b 1h\n"
	for name, story := range map[string]string{
		"of the first in line delays no takeover": "6s crash a\n7500ms expect one",
		"of the named successor stops no work":    "6s switchover a b\n8s expect master a\n34s expect promotions 1",
		"ends the hand-over":                      "6s switchover a b\n20s switchover a c\n20100ms expect master c",
		"is passed over by a drain":               "6s drain a\n7500ms expect promotions 2",
		"is passed over by a stop":                "6s stop a\n7500ms expect promotions 2",
	} {
		sc := parse("delay 200ms\nquorum 3\nnode a position=1\nnode b position=2\nnode c\nnode d\nnode e\n%s%s",
			start, story)
		if r := mustRun(t, sc); len(r.Violations) > 0 {
			t.Errorf("a hung disk %s: %v", name, r.Violations)
		}
	}
}
