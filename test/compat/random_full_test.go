//go:build linux

package compat

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// leastMemory makes the memory limit a cache, long before its number of entries does.
var leastMemory = []string{"failover.cache.max.bytes=16M"}

// compareFullCaches lets each version fill a cache with messages that fail before they succeed. The later version has
// to remember about as many ids as the release.
func compareFullCaches(t *testing.T, seed int, was, is randomBuild) {
	var old, now int
	var fills sync.WaitGroup
	fills.Go(func() { t.Run("was", func(t *testing.T) { old = fillCache(t, seed, was, is) }) })
	fills.Go(func() { t.Run("is", func(t *testing.T) { now = fillCache(t, seed, is, was) }) })
	fills.Wait()
	if t.Failed() {
		return
	}

	t.Logf("seed %d: the release remembers %d ids, and the later version %d", seed, old, now)
	if 100*now < 97*old {
		t.Errorf("seed %d: a full cache remembers %d ids, want at least 97 %% of the release's %d", seed, now, old)
	}
}

// fillCache returns how many ids the writer's cache remembers when it has been full for long. The reader then opens
// that cache, and has to recognise its newest messages.
func fillCache(t *testing.T, seed int, writer, reader randomBuild) (remembered int) {
	builds := []randomBuild{writer.with("-full-cache"), reader.with("-full-cache")}
	printed := playTerms(t, seed, leastMemory, builds)

	const format = "the cache remembers %d ids\nplease kill\nplease finish\n"
	_, err := fmt.Sscanf(printed, format, &remembered)
	if err != nil || remembered == 0 {
		t.Fatalf("seed %d: the program has printed\n%.2000s\nwant\n%s", seed, printed, strings.TrimSpace(format))
	}
	return remembered
}

// Release 0.9.0 freed the memory of failing messages without a record, so its file replays larger than its cache was.
func TestFullCacheOfRelease090RestartsWhole(t *testing.T) {
	system.Test(t)
	old := buildRandom(t, release090, release090).with("-full-restart")
	now := buildRandom(t, "", release090).with("-full-restart")
	t.Parallel()

	restart := func(name string, writer, reader randomBuild, wantsAll bool) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			printed := playTerms(t, 0, leastMemory, []randomBuild{writer, reader})

			const format = "the cache remembers %d ids\nplease stop\nthe cache remembers %d ids\n"
			var before, after int
			if _, err := fmt.Sscanf(printed, format, &before, &after); err != nil {
				t.Fatalf("the program has printed\n%.2000s\nwant\n%s", printed, format)
			}

			t.Logf("the cache remembers %d ids before the restart, and %d after it", before, after)
			if keepsAll := after == before; keepsAll != wantsAll {
				t.Errorf("all ids are kept: %v, want %v", keepsAll, wantsAll)
			}
		})
	}

	restart("upgrade", old, now, true)
	if *all {
		restart("going back", now, old, true)
		restart("the release itself loses ids", old, old, false)
	}
}
