package electiontest

import (
	"fmt"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// TestFirstMasterIsMachineOfInit starts the machines of a new cluster in several orders, and at several intervals.
func TestFirstMasterIsMachineOfInit(t *testing.T) {
	t.Parallel()
	const settings = "quorum 2; cache sync; durable true; node a setup=init; node b setup=listed; "
	pauses := []time.Duration{0, 300 * time.Millisecond, 2 * time.Second, 4 * time.Second, 7 * time.Second,
		16 * time.Second, 33 * time.Second, 41 * time.Second}

	for name, third := range map[string]string{
		"three":      "node c setup=listed",
		"a witness":  "node c setup=listed witness",
		"a database": "store true",
	} {
		t.Run(name, func(t *testing.T) {
			for _, pause := range effort.Every(5, pauses) {
				for _, order := range effort.Every(2, []string{"abc", "acb", "bca"}) {
					for _, last := range []time.Duration{pause + time.Second, 2 * pause} {
						starts := fmt.Sprintf("0s start %c; %v start %c; %v start %c; ",
							order[0], pause, order[1], last, order[2])
						outcome := fmt.Sprintf("%v expect master a; %[1]v expect promotions 1", last+20*time.Second)
						playStory(t, effort.Count(1, 3), settings+third+"; "+starts+outcome)
					}
				}
			}
		})
	}
}

// TestHeadStartEnds shows when the machines that have joined do not wait for that of init, or no longer.
func TestHeadStartEnds(t *testing.T) {
	const cluster = "quorum 2; cache sync; durable true; node c setup=listed witness; "

	// Without a head start the first master works after 7 s. The lease is 5 s.
	for name, story := range map[string]string{
		"another one has a position": "node a setup=init; node b setup=listed position=1; 0s start all; " +
			"7s expect master b",
		"it has the better position": "node a setup=init position=1; node b setup=listed position=2; " +
			"0s start b c; 10s start a; 17s expect master a",
		"it is drained": "node a setup=init; node b setup=listed; 0s start all; 0s drain a; 7s expect master b",
		"it has lost its disk": "node a setup=init; node b setup=listed; 0s wipe a; 0s start all; 9s expect none; " +
			"12s expect one",
		"it crashes": "node a setup=init; node b setup=listed; 0s start all; 4s crash a; 60s expect none",
		"the cluster has had a master": "node a setup=init; node b setup=listed; node d setup=listed; " +
			"0s start all; 20s die a; 21s expect one",
	} {
		t.Run(name, func(t *testing.T) { playStory(t, 5, cluster+story) })
	}
}
