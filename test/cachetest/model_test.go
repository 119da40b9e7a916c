package cachetest

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

var (
	seed      = flag.Uint64("seed", 1, "first seed")
	schedules = flag.Int("schedules", effort.Count(1, 60), "random schedules")
	debug     = flag.Bool("debug", false, "with the caches' own logs")
	lines     = flag.Int("lines", 60, "lines of the log to print of a schedule that failed; 0: all")
)

// TestModel runs random schedules. What must be true is checked by [Lab.Check]
// and [Lab.Final].
func TestModel(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	total := map[string]int{}
	t.Run("seed", func(t *testing.T) {
		for n := range uint64(*schedules) {
			t.Run(fmt.Sprint(*seed+n), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					l := Schedule(*seed+n, disks(t), *debug)
					report(t, l)
					mu.Lock()
					defer mu.Unlock()
					for what, n := range l.Count {
						total[what] += n
					}
				})
			})
		}
	})
	t.Run("full", func(t *testing.T) {
		// A history of a full cache writes many megabytes, so there are fewer of them.
		for n := range uint64(max(min(*schedules, effort.Count(1, 4)), *schedules/8)) {
			t.Run(fmt.Sprint(*seed+n), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					for what, n := range playFullHistory(t, *seed+n) {
						total[what] += n
					}
				})
			})
		}
	})
	t.Run("pair", func(t *testing.T) {
		for n := range uint64(max(min(*schedules, 4), *schedules/8)) {
			t.Run(fmt.Sprint(*seed+n), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					for what, n := range playPairHistory(t, *seed+n) {
						total[what] += n
					}
				})
			})
		}
	})
	for _, what := range slices.Sorted(maps.Keys(total)) {
		t.Logf("%8d %s", total[what], what)
	}
	hasSeedsWithPulls := *seed == 1 && *schedules >= seedsThatBeginWithPulls
	if hasSeedsWithPulls && total["pulls from peers"] == 0 {
		t.Error("no schedule had any pulls from peers, want some in each plain run")
	}
	if *schedules < 60 {
		return
	}
	// A search that never gets anywhere proves nothing.
	for _, what := range []string{
		"promotions", "deposed", "forks", "hand-overs", "epochs raised", "orphans expected", "synchronous puts",
		"cache.snapshot", "orphans dropped", "full stops", "disks torn", "disks zeros", "disks of an earlier day",
		"starts in vain", "done orders merged", "pulls from peers",
		"diverged writes applied",
		"full caches: amendments", "full caches: snapshots", "full caches: pulls", "full caches: diverged entries",
		"full caches: archived ids", "pairs: conflicts",
	} {
		if total[what] == 0 {
			t.Errorf("no schedule had any %s", what)
		}
	}
	if total["copies not checked"] > total["copies checked"]/50 {
		t.Errorf("%d of %d copies could not be checked", total["copies not checked"], total["copies checked"])
	}
}

// disks is a directory in memory, if this system has such: each save is synced.
func disks(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "cachetest")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func report(t *testing.T, l *Lab) {
	t.Helper()
	faults := l.Faults()
	if len(faults) == 0 {
		return
	}
	log := l.Log
	if *lines > 0 && len(log) > *lines {
		log = log[len(log)-*lines:]
	}
	t.Errorf("%s\nreplay: go test ./test/cachetest -run 'TestModel' -schedules 1 -seed %d -lines 0\n%s",
		faults[0], l.cfg.Seed, strings.Join(log, "\n"))
}
