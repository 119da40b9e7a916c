package electiontest

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/release"
	"github.com/interlok-ha/interlok-ha/test/effort"
)

// Each story runs with a quorum and without one. The checker fails it if two nodes work at once, or if an acknowledged
// record is lost.
func TestMixedReleases(t *testing.T) {
	t.Parallel()
	stories := map[string]string{
		"the old release starts first": `
node a position=2 release=REFUSED
node b position=3 release=REFUSED
node c position=1
0s start a b
90s start c
95s expect gone c
95s expect master a
100s start c
105s expect gone c
105s expect promotions 1
105s expect event peer.unsupported 2`,

		"all start at once": `
node a position=2 release=REFUSED
node b position=3 release=REFUSED
node c position=1
0s start all
5s expect gone c
90s expect master a
90s expect promotions 1`,

		"the new release starts first": `
node a position=1
node b position=3
node c position=2 release=REFUSED
0s start a b
90s start c
120s expect master a
120s expect state b slave
120s die a
140s expect master c
140s expect state b slave
140s expect at-most peer.unsupported 0
140s expect at-most cache.maybe-lost 0`,

		"an upgrade from the previous release": `
node a position=1 release=PREVIOUS
node b position=2 release=PREVIOUS
node c position=3 release=PREVIOUS
node a2 position=1 as=a
node b2 position=2 as=b
node c2 position=3 as=c
0s start a b c
30s stop c
40s start c2
60s stop b
70s start b2
90s expect promotions 1
90s stop a
100s start a2
120s expect master b2
120s expect state a2 slave
120s expect state c2 slave
120s expect at-most peer.unsupported 0`,
	}

	levels := strings.NewReplacer(
		"PREVIOUS", strconv.Itoa(release.OldestLevel),
		"REFUSED", strconv.Itoa(release.OldestLevel-1),
	)
	for name, story := range stories {
		story = levels.Replace(story)
		for _, settings := range []string{"quorum 2\ndurable true", "quorum 0"} {
			t.Run(name+", "+settings[:len("quorum 0")], func(t *testing.T) {
				for seed := range effort.Count(1, 5) {
					sc, err := Parse(fmt.Sprintf("seed %d\ncache sync\n%s\n%s", seed+1, settings, story))
					if err != nil {
						t.Fatal(err)
					}
					if r := mustRun(t, sc); len(r.Violations) > 0 || r.Acked == 0 || r.Double > 0 {
						t.Fatalf("seed %d: violations %v, %d commits, two masters for %v; want only commits",
							seed+1, r.Violations, r.Acked, r.Double)
					}
				}
			})
		}
	}
}
