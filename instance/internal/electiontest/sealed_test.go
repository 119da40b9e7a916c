package electiontest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// disturbedHandovers returns a scenario of switchovers. Up to three faults hit each switchover within 40 ms.
func (c commitCluster) disturbedHandovers(seed uint64) *Scenario {
	const (
		handovers = 8
		begin     = 40 * time.Second
		period    = 40 * time.Second
	)

	sc := c.chaos(seed, true, false)
	sc.Actions = slices.DeleteFunc(sc.Actions, func(a Action) bool { return a.At >= begin })
	sc.WorkEnd = 5 * time.Millisecond
	sc.Barrier = 20 * time.Millisecond
	sc.Length = begin + handovers*period
	add := func(at time.Duration, verb string, args ...string) {
		sc.Actions = append(sc.Actions, Action{At: at, Verb: verb, Args: args})
	}

	r := rand.New(rand.NewPCG(seed, 2))
	names := strings.Fields(c.names)
	anyone := func() string { return names[r.IntN(len(names))] }
	upTo := func(millis int) time.Duration { return time.Duration(1+r.IntN(millis)) * time.Millisecond }

	for at := begin; at < sc.Length; at += period {
		add(at, "switchover", "master")
		for range r.IntN(4) {
			switch when := at + upTo(40); r.IntN(5) {
			case 0:
				add(when, "crash", anyone())
			case 1:
				add(when, "die", anyone())
			case 2:
				add(when, "pause", anyone(), fmt.Sprint(upTo(12_000)))
			case 3:
				add(when, "slowdisk", anyone(), fmt.Sprint(upTo(8000)))
			default:
				add(when, "cut", anyone()+">"+anyone())
			}
		}

		add(at+upTo(15_000), "heal")
		add(at+upTo(15_000), "start", "all")
		add(at+16*time.Second, "heal")
		add(at+16*time.Second, "start", "all")
		add(at+16*time.Second, "slowdisk", "all", "0s")
	}

	slices.SortStableFunc(sc.Actions, func(a, b Action) int { return int(a.At - b.At) })
	return sc
}

// When a new master pulls missing records, each peer that it contacts promises to refuse the records of earlier
// masters. A successor that skips the pull gets no such promise. This test checks that the invariants S18 and S22 of
// PROTOCOL.md hold nevertheless.
func TestSkippedPullsLoseNothing(t *testing.T) {
	t.Parallel()
	runs := max(1, int(*hours/2))
	for _, c := range effort.Every(4, commitClusters) {
		t.Run(c.String(), func(t *testing.T) {
			var skipped, promotions int
			inParallel(t, runs, c.disturbedHandovers, func(r *Report) {
				skipped += r.skippedPulls
				promotions += r.Promotions
			})

			t.Logf("%d of %d new masters skipped the pull", skipped, promotions)
			if skipped == 0 {
				t.Error("no successor skipped the pull, want some")
			}
		})
	}
}

func TestOnlyANamedSuccessorWithAQuorumSkipsThePull(t *testing.T) {
	for _, c := range []struct {
		quorum int
		action string
		want   int
	}{
		{2, "switchover a b", 1},
		{2, "stop a", 1},
		{2, "drain a", 1},
		{2, "crash a", 0},
		{2, "die a", 0},
		{0, "switchover a b", 0},
	} {
		sc := parse("quorum %d\ncache sync\ndurable true\nnode a position=1\nnode b position=2\nnode c\n"+
			"0s start all\n29s expect master a\n30s %s\n50s expect master b", c.quorum, c.action)
		if r := mustRun(t, sc); r.skippedPulls != c.want || len(r.Violations) > 0 {
			t.Errorf("%s with a quorum of %d: %d skipped pulls and the violations %v, want %d and none",
				c.action, c.quorum, r.skippedPulls, r.Violations, c.want)
		}
	}
}
