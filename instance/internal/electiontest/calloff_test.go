package electiontest

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/test/effort"
)

// withCallOffs adds jobs to a scenario of Chaos, and orders and cancels handovers at random moments among its faults.
// The last order of a round comes so early that its handover ends before the calm.
func withCallOffs(sc *Scenario) *Scenario {
	const round, orderTime = 180 * time.Second, 80 * time.Second
	r := rand.New(rand.NewPCG(sc.Seed, 1))
	upTo := func(d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }
	add := func(at time.Duration, verb, target string) {
		sc.Actions = append(sc.Actions, Action{At: at, Verb: verb, Args: []string{target}})
	}

	sc.Jobs = 5 * time.Second
	for begin := time.Duration(0); begin < sc.Length; begin += round {
		for range 12 {
			at := begin + upTo(orderTime)
			add(at, []string{"switchover", "trydrain"}[r.IntN(2)], "master")
			add(at+upTo(20*time.Second), "resume", "all")

			// The short delays meet the exchange of PREPARE and READY, and the long ones the jobs and the stop.
			if r.IntN(3) > 0 {
				add(at+upTo(8*time.Second>>r.IntN(10)), "cancel", "master")
			}
		}
	}

	slices.SortStableFunc(sc.Actions, func(a, b Action) int { return cmp.Compare(a.At, b.At) })
	return sc
}

func TestChaosWithCallOffs(t *testing.T) {
	t.Parallel()
	var held, calledOff, stopped int
	for _, m := range effort.Every(3, slices.Concat(Modes(), CacheModes())) {
		t.Run(m.Name, func(t *testing.T) {
			scenario := func(seed uint64) *Scenario { return withCallOffs(Chaos(m, seed, 1, Faults{})) }
			inParallel(t, max(1, int(*hours*10)), scenario, func(r *Report) {
				held += r.Events[election.EventAwaitJobs]
				calledOff += r.Events[election.EventHandoverFails]
				stopped += r.Events[election.EventStopWork]
			})
		})
	}

	t.Logf("%d stops were held, %d handovers were called off, and %d stopped the work", held, calledOff, stopped)
	if min(held, calledOff, stopped) == 0 {
		t.Error("an outcome is missing, want each of them")
	}
}
