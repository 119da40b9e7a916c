package electiontest

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// play runs a story, whose lines are separated by semicolons, with several seeds. The master is a, and b is next.
func play(t *testing.T, settings, story string) {
	t.Helper()
	for seed := range effort.Count(1, 4) {
		sc := parse("seed %d\nkey true\n%s\nnode a position=1\nnode b position=2\nnode c\n0s start all\n"+
			"19s expect master a\n%s", seed, settings, strings.ReplaceAll(story, ";", "\n"))
		if r := mustRun(t, sc); len(r.Violations) > 0 {
			t.Errorf("%v\n%v", r.Violations, sc)
			return
		}
	}
}

func TestSecondChoiceOfASwitchover(t *testing.T) {
	const frozen = "20s pause b 1800ms; 20.01s switchover a b;"
	for name, story := range map[string]string{
		"the caller has left": frozen + "21.5s abandon a b; 21.51s switchover a c; 25s expect master c;" +
			"25s expect promotions 2; 25s expect at-most handover.failed 0",
		"the caller leaves at once": frozen + "20.1s abandon a b; 20.11s switchover a c; 25s expect master c",
		"any successor will do":     frozen + "21s abandon a b; 21.01s switchover a; 25s expect master c",
		"the caller still waits":    frozen + "21.5s switchover a c; 25s expect master b",
		"no order follows":          frozen + "21.5s abandon a b; 25s expect master b",
		"the first choice answers": "20s slowdisk b 3s; 20.01s switchover a b; 21.5s abandon a b;" +
			"21.51s switchover a c; 22s slowdisk b 1ms; 30s expect master b",
		"a slave sends both orders": "20s pause b 9s; 20.01s request c b; 21.5s request c c; 25s expect master c",
	} {
		t.Run(name, func(t *testing.T) { play(t, "quorum 2", story) })
	}
}

func TestHandOverWhileAFenceCommandRuns(t *testing.T) {
	for name, story := range map[string]string{
		"it is refused":       "21s switchover a b; 21.1s expect event handover.failed 1; 25s expect promotions 1",
		"the slave is told":   "21s request b b; 21.3s expect event handover.failed 2; 25s expect promotions 1",
		"another is chosen":   "21s switchover a; 25s expect master c",
		"a stop avoids it":    "21s stop a; 25s expect master c",
		"a stop has no other": "20s drain c; 21s stop a; 25s expect master b; 25s expect handovers 1",
		"the command ended":   "20.5s fenced a b; 21s switchover a b; 25s expect master b",
	} {
		t.Run(name, func(t *testing.T) { play(t, "quorum 2", "20s fence a b;"+story) })
	}
}
