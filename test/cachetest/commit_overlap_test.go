package cachetest

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// withoutPings makes the interval of the pings longer than a test, so that no ping hides a lost wake-up. No slave drops
// out of sync either.
func withoutPings(m *commitModel) { m.socketTimeout = time.Hour }

// slowestCommit lets each caller commit some values after random pauses, and returns the longest time of a commit. ways
// lists the numbers for timeCommit.
func (m *commitModel) slowestCommit(callers int, maxPause time.Duration, ways []int) (slowest time.Duration) {
	var mu sync.Mutex
	var running sync.WaitGroup
	for caller := range callers {
		running.Go(func() {
			random := rand.New(rand.NewPCG(1, uint64(caller)))
			for range max(4, 100/callers) {
				time.Sleep(time.Duration(random.Int64N(int64(maxPause))))
				took := m.timeCommit(ways[random.IntN(len(ways))], 100)

				mu.Lock()
				slowest = max(slowest, took)
				mu.Unlock()
			}
		})
	}
	running.Wait()
	return slowest
}

// A record that waited for the ack or the commit of an earlier one would need up to two round trips.
func TestCommitsOfSeveralCallersOverlap(t *testing.T) {
	t.Parallel()
	const (
		put, held, callback = 0, 1, 2 // the ways of timeCommit

		roundTrip = time.Millisecond
		syncTime  = 200 * time.Microsecond
		limit     = roundTrip*3/2 + syncTime
		hang      = 3 * time.Second
	)
	allWays := []int{put, held, callback}

	for name, c := range map[string]struct {
		fault func(*commitModel)
		ways  []int
	}{
		"no fault":                {func(*commitModel) {}, allWays},
		"no put ends the pauses":  {func(*commitModel) {}, []int{held, callback}},
		"the master's disk hangs": {func(m *commitModel) { m.master.volume.set(hang, false) }, allWays},
		"a slave's disk hangs":    {func(m *commitModel) { m.members[1].volume.set(hang, false) }, allWays},
		"a slave is frozen":       {func(m *commitModel) { m.fabric.Stall("b") }, []int{held, callback}},
	} {
		t.Run(name, func(t *testing.T) {
			withQuietCluster(t, Link{Delay: roundTrip / 2}, syncTime, func(t *testing.T, m *commitModel) {
				c.fault(m)
				defer m.fabric.Wake("b")

				// The first commit after a fault may wait for the end of a slave's pause.
				m.timeCommit(c.ways[0], 100)

				for _, callers := range []int{2, 8, effort.Count(16, 64), 2} {
					if took := m.slowestCommit(callers, 2*roundTrip, c.ways); took >= limit {
						t.Errorf("with %d callers a commit takes %v, want less than %v", callers, took, limit)
					}
				}

				for _, p := range m.members {
					p.volume.set(0, false)
				}
			}, withoutPings)
		})
	}
}

// A slave that reconnects may have all records already, and then receives nothing that it could acknowledge.
func TestCommitWaitsForNoPingAfterAReset(t *testing.T) {
	const (
		roundTrip = time.Millisecond
		limit     = time.Second
	)

	for after := time.Duration(0); after < 2*roundTrip; after += roundTrip / 4 {
		withQuietCluster(t, Link{Delay: roundTrip / 2}, roundTrip/5, func(t *testing.T, m *commitModel) {
			reset := time.AfterFunc(after, func() {
				for _, slave := range m.members[1:] {
					m.fabric.Reset(m.master.name, slave.name)
				}
			})
			defer reset.Stop()

			if took := m.timeCommit(0, 100); took >= limit {
				t.Errorf("a put takes %v with a reset after %v, want less than %v", took, after, limit)
			}
		}, withoutPings)
	}
}
