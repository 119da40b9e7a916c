package electiontest

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// stoppedClusters are the clusters of the tests in this file. The master is a, and the lease is one second.
var stoppedClusters = map[string]string{
	"three":      "quorum 2\nnode b\nnode c",
	"witness":    "quorum 2\nnode b\nnode c nocopy",
	"database":   "quorum 2\nstore true\nnode b",
	"two of 3":   "quorum 2\nalone 1s\nnode b",
	"two spares": "quorum 2\nnode b\nnode c\nnode d\nnode e",
	"five":       "quorum 3\nnode b\nnode c\nnode d\nnode e",
}

// running returns a scenario in which the cluster starts, and the story follows.
func running(cluster string, seed uint64, story string) *Scenario {
	return parse("seed %d\ndelay 200ms\ncache sync\ndurable true\nworkend 20s\nnode a position=1\n%s\n"+
		"0s start all\n6s expect master a\n%s", seed, cluster, story)
}

// The orders to stop arrive in any order, at the same moment or spread over half a lease. The work takes up to twenty
// leases to stop, and no master loses its lease meanwhile.
func TestStopOfAllIsPlanned(t *testing.T) {
	t.Parallel()
	for name, cluster := range effort.EveryNamed(3, stoppedClusters) {
		t.Run(name, func(t *testing.T) {
			for seed := range effort.Count[uint64](3, 18) {
				sc := running(cluster, seed, "32s expect gone all\n32s expect at-most demoted 0")
				rng := rand.New(rand.NewPCG(seed, 0))
				spread := []time.Duration{1, 20 * time.Millisecond, 500 * time.Millisecond}[seed%3]
				for _, n := range sc.Nodes {
					at := 7*time.Second + time.Duration(rng.Int64N(int64(spread)))
					sc.Actions = append(sc.Actions, Action{At: at, Verb: "stop", Args: []string{n.Name}})
				}
				slices.SortStableFunc(sc.Actions, func(a, b Action) int { return cmp.Compare(a.At, b.At) })
				if r := mustRun(t, sc); len(r.Violations) > 0 {
					t.Fatalf("%v\n%v", r.Violations, sc)
				}
			}
		})
	}
}

func TestStopOfOneSlaveTakesALeaseAtMost(t *testing.T) {
	t.Parallel()
	for name, cluster := range stoppedClusters {
		stories := []string{"7s stop b\n8s expect gone b"}
		if name != "two of 3" { // there the master's work cannot stop gracefully without b
			stories = append(stories, "7s drain a\n7100ms stop b\n8100ms expect gone b")
		}
		if name == "three" || name == "five" { // the others commit without b, so it waits only for their answers
			stories = append(stories, "7s stop b\n7020ms expect gone b")
		}
		for _, story := range stories {
			for seed := range effort.Count[uint64](1, 3) {
				sc := running(cluster, seed, story)
				if r := mustRun(t, sc); len(r.Violations) > 0 {
					t.Errorf("%s: %v\n%v", name, r.Violations, sc)
				}
			}
		}
	}
}

// The last slave does not wait for a master that has died while its work stopped.
func TestStoppingSlaveOutlastsNoDeadMaster(t *testing.T) {
	const story = "7s stop a b c\n7500ms expect master a\n7500ms crash a\n9s expect gone all"
	sc := running(stoppedClusters["three"], 1, story)
	if r := mustRun(t, sc); len(r.Violations) > 0 {
		t.Errorf("%v\n%v", r.Violations, sc)
	}
}

// A stopping master does not stay, or take its role back, for a peer that will never copy its cache.
func TestStopBesideAPeerWithoutACopy(t *testing.T) {
	for _, quorum := range []int{0, 2} {
		sc := parse("quorum %d\ndelay 200ms\nalone 1s\ncache async\ndurable true\nnode a\nnode w nocopy\n"+
			"0s start all\n6s expect master a\n7s stop a\n7500ms expect gone a\n10s expect promotions 1", quorum)
		if r := mustRun(t, sc); len(r.Violations) > 0 {
			t.Errorf("%v\n%v", r.Violations, sc)
		}
	}
}
